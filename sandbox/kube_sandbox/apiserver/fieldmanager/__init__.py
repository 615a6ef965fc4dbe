"""Field ownership (managedFields) and server-side apply. Start reading at `managed_fields.py`."""
