"""Pure functions that compute how much energy a machine used. Start with `accounting`. See docs/design/energy.md."""
