"""Prometheus metrics for machines and pools. No controller depends on them. Start with `setup.py`."""
