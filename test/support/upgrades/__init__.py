"""Runs an earlier release with every kind of stored state, and upgrades it to the working tree."""
