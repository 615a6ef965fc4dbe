"""The `Strategy` of each built-in kind: defaulting, preparation for create and update, and validation.

These modules correspond to `pkg/registry/*/strategy.go` in kubernetes/kubernetes.
"""
