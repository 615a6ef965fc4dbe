"""The JSON patch, JSON merge patch and strategic merge patch algorithms, used by `handlers/patching.py`."""
