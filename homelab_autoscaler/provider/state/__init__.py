"""The provider's answers to Cluster Autoscaler, which are computed from the manager's cache for each call.

Start with `pool`, the query interface. `view` computes the sizes and instances of one group from `objects`.
"""
