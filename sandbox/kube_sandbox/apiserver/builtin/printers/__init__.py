"""The columns that `kubectl get` prints for built-in kinds. Start reading at `columns.py`."""
