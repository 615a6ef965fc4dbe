"""The Kubernetes Jobs that send power commands.

`command` and `spec` build a Job, and `client` creates it suspended. `pods` determines whether it really ran, and
`pod_problems` why it failed.
"""
