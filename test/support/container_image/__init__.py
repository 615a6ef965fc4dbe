"""Helpers for testing the container image: as a tarball, in containerd, or as a local copy of its `/venv`."""
