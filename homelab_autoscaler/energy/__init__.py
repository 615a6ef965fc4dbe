"""Pure functions that compute how much energy a machine used. Start with `accounting`. See docs/guides/energy.md."""
