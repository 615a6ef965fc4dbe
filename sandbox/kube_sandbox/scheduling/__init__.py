"""A minimal scheduler. `fit.py` filters nodes, `score.py` ranks them, and `scheduler.py` binds pods."""
