"""Posts the few events that need a user's attention to a URL. No controller depends on their delivery.

`notification.py` selects and formats the events, `notifier.py` queues them, and `receiver.py` sends them.
"""
