"""The external gRPC cloud provider through which Cluster Autoscaler requests and releases machines.

Start with `server`, which runs the gRPC server, and `service`, which implements the RPCs. `scale` has the RPCs that
create or delete claims. All other RPCs are answered from the manager's cache.
See docs/integrations/cluster-autoscaler.md.
"""
