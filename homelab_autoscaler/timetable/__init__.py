"""Wakes a standalone machine for its own scheduled tasks. See docs/design/timetable.md. Nothing here writes."""
