"""The provider's in-memory state, from which it answers Cluster Autoscaler without calling the API server.

Start with `pool`, the query interface. `view` computes the sizes and instances of one group. `index` and `store` hold
the objects and keep them up to date.
"""
