"""Maintenance wake: boots machines that have been off for a long time."""
