"""The schedule providers that ship with the operator. See docs/guides/schedule-providers.md."""
