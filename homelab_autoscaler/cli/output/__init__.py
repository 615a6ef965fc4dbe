"""Tables, calendars and time formatting for terminal output."""
