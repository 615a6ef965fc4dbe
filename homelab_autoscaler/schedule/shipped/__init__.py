"""The schedule providers that ship with the operator. See docs/integrations/schedule-providers.md."""
