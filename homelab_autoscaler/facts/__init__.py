"""What people are told of a pool, made in one place for the commands, the page and its JSON.

Facts come from lists or from a manager's caches, and nothing acts on them. What was not read is unknown, never false
or 0.
"""
