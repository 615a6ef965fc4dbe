"""Validation used by the strategies of the built-in kinds, with the error messages of kube-apiserver.

Validators return a list of `Cause` objects, which is empty for valid input. Their `path` or `field` argument is the
field path to report, for example `spec.containers[0]`.
"""
