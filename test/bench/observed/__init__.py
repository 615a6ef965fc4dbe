"""Shared benchmark helpers that run the control plane, operator and agent as processes and measure them."""
