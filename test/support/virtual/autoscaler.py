"""Runs the simulated Cluster Autoscaler against the provider of a `VirtualCluster`, without a network."""

from unittest.mock import Mock

import grpc

from homelab_autoscaler.provider.service import CloudProviderService
from homelab_simulation.autoscaler.cluster import ApiCluster
from homelab_simulation.autoscaler.loop import Autoscaler
from homelab_simulation.autoscaler.provider_client import ProviderClient


class _AbortedError(grpc.RpcError):
    def code(self):
        return self.args[0]

    def details(self):
        return self.args[1]


class _InProcessChannel:
    """Serves as both the client's channel and the server's call context."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._service = None

    def update(self):
        """Serve the operator's current view of the cluster."""
        operator = self._cluster.operator
        state, scaler = self._cluster.provider()
        self._service = CloudProviderService(operator.client, state, scaler, Mock(), Mock(), clock=operator.clock)

    def unary_unary(self, path, **_):
        return lambda request, **_: getattr(self._service, path.rpartition("/")[2])(request, self)

    def time_remaining(self):
        return 5.0

    def is_active(self):
        return True

    def abort(self, code, message):
        raise _AbortedError(code, message)


class VirtualAutoscaler:
    """A simulated Cluster Autoscaler that runs only while the test calls `until`."""

    def __init__(self, cluster, options):
        self._cluster = cluster
        self._channel = _InProcessChannel(cluster)
        provider = ProviderClient(self._channel, options)
        self._autoscaler = Autoscaler(ApiCluster(cluster.client), provider, cluster.clock, options)
        self._interval = options.times.scan_interval
        self.journal = self._autoscaler.journal

    def until(self, what, predicate, within=900):
        """Advance virtual time and run one loop per scan interval until `predicate` is true."""

        def loop():
            self._channel.update()
            self._autoscaler.loop_once()
            return predicate()

        self._cluster.until(what, loop, within=within, step=self._interval)
