"""The built-in Kubernetes kinds.

Start reading at `resources.py`, which lists them. For each kind it combines the field metadata from `types`, a strategy
from `strategies` and the Table columns from `printers`.
"""
