"""Helpers for testing the sandbox control plane: a sample CRD, Jobs, fuzzed objects and raw requests."""
