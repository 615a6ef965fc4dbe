"""Talking to the API server: `Client` for typed requests, `Transport` for the HTTP below it."""

from homelab_autoscaler.runtime.client.client import Client, ObjectList, Propagation
from homelab_autoscaler.runtime.client.ratelimit import TokenBucket
from homelab_autoscaler.runtime.client.retry import NO_RETRY, RetryPolicy
from homelab_autoscaler.runtime.client.told import AnswerObserver, Asked, RequestRule, Write, WriteObserver
from homelab_autoscaler.runtime.client.transport import Reply, Stream, Transport

__all__ = [
    "NO_RETRY",
    "AnswerObserver",
    "Asked",
    "Client",
    "ObjectList",
    "Propagation",
    "Reply",
    "RequestRule",
    "RetryPolicy",
    "Stream",
    "TokenBucket",
    "Transport",
    "Write",
    "WriteObserver",
]
