"""Errors of provider calls, with their gRPC status codes and the reasons of the events that report them.

Cluster Autoscaler treats all codes alike, except UNIMPLEMENTED for optional calls. The message appears in its log and
events, so it should name the group, the claim or node, and the cause.
"""

from enum import Enum
from typing import Final

from homelab_api.meta import abbreviate

_MAX_MESSAGE_LENGTH: Final = 2000
"""A message can quote the request, and is copied to the log and to events."""


class ErrorCode(Enum):
    """The gRPC status code of a failed call. Names match `grpc.StatusCode`, and values say when each applies."""

    INVALID_ARGUMENT = "the request is invalid regardless of the pool's state"
    NOT_FOUND = "the group does not exist, or the node never belonged to the pool"
    FAILED_PRECONDITION = "the pool's current state does not allow it; nothing was changed"
    ABORTED = "a concurrent change interfered; the client should retry"
    DEADLINE_EXCEEDED = "the client stopped waiting; the call was rolled back"
    UNAVAILABLE = "the API server is unreachable"
    UNIMPLEMENTED = "not configured; the autoscaler uses its defaults"
    INTERNAL = "the API server denied a request, or the provider has a bug"


class CallError(Exception):
    """A call failed. The client receives the code and the message."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        self.code = code
        self.message = abbreviate(message, _MAX_MESSAGE_LENGTH)
        super().__init__(self.message)


# Reasons of warning events on a Group.
SCALE_UP_REJECTED: Final = "ScaleUpRejected"
SCALE_DOWN_REJECTED: Final = "ScaleDownRejected"
INSTANCE_KEPT: Final = "InstanceKept"
"""The autoscaler asked to delete a node and the call succeeded, but the machine was unexpectedly kept."""
