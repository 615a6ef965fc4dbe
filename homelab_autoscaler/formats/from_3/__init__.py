"""Converts format 3 to format 4, which has one record of a machine's power. Start with `objects`."""
