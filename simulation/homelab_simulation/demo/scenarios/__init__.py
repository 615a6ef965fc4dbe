"""The demo's scenarios: autoscaling (the default), a schedule, and a reclaim. `base.py` has their shared setup."""
