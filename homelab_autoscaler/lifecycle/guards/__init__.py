"""Guards: everything that can delay or forbid a startup or a shutdown.

`table` lists them in order. The slot controller, the checks before and after a Job is unsuspended, and
`views/outlook.py` all evaluate that table. See docs/design/state-machine.md, and docs/contributing/extending.md to add
one.
"""
