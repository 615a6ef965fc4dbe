"""Decoding of request bodies into objects. Start reading at `request_object.py`."""
