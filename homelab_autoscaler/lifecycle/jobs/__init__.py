"""The Kubernetes Jobs that send power commands.

`command` and `spec` build a Job, and `client` creates it suspended. `unsuspend` lets it run after an uncached check,
and is the best place to start reading. `pods` determines whether it really ran, and `pod_problems` why it failed.
"""
