"""The Kubernetes API client. `Client` sends typed requests, and `Transport` is the HTTP layer below it."""

from homelab_autoscaler.runtime.client.client import Client, ObjectList, Propagation
from homelab_autoscaler.runtime.client.ratelimit import TokenBucket
from homelab_autoscaler.runtime.client.request import RequestCheck, RequestInfo, ResponseObserver, Write, WriteObserver
from homelab_autoscaler.runtime.client.sender import NO_RETRY, RetryPolicy
from homelab_autoscaler.runtime.client.transport import Reply, Stream, Transport

__all__ = [
    "NO_RETRY",
    "Client",
    "ObjectList",
    "Propagation",
    "Reply",
    "RequestCheck",
    "RequestInfo",
    "ResponseObserver",
    "RetryPolicy",
    "Stream",
    "TokenBucket",
    "Transport",
    "Write",
    "WriteObserver",
]
