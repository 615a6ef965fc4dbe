"""The conversions from format 1 (version 0.4.0) to format 2 (version 0.5.0)."""
