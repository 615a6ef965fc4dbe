"""Connections to devices: protocol clients, logins, TLS and routes. They know nothing about power states."""
