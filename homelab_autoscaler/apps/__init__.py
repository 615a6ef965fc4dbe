"""Apps that run only while a machine is on. See docs/design/following-apps.md.

`app` reads the workloads, and `following` relates them to slots. `record` decides whether a machine's apps should run,
and `scaling` what to write to each. `controllers/apps.py` stores both decisions.
"""
