"""A minimal scheduler. `fit.py` filters and scores nodes, and `scheduler.py` binds pods and reports failures."""
