"""Converts what version 0.5.0 stored."""
