"""Limits on the memory that an authenticated client can make the gRPC server use."""

import threading
from contextlib import nullcontext
from typing import TYPE_CHECKING, Any, Final, override

import grpc
from google.protobuf.message import DecodeError

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import ThreadPoolExecutor

MAX_REQUEST_BYTES: Final = 2 * 1024 * 1024
"""More than etcd stores in one object, because a request can contain a whole pod or the metadata of a node."""
MAX_DELETE_REQUEST_BYTES: Final = 768 * 1024
"""Lower, because each entry in the list of nodes can take two bytes in the request and over 100 once decoded."""
_SMALL_REQUEST_BYTES: Final = 64 * 1024
WORKERS: Final = 8
_MAX_STREAMS: Final = 16
"""Per connection. A gRPC client waits with further calls."""
# https://github.com/grpc/grpc/blob/master/include/grpc/impl/channel_arg_names.h
_SERVER_OPTIONS: Final = {
    "grpc.max_receive_message_length": MAX_REQUEST_BYTES,
    # Accept only uncompressed messages, because grpcio checks the size of a message after it has decompressed it.
    "grpc.compression_enabled_algorithms_bitset": 1,
    # Probing would let each waiting call buffer several MiB instead of 64 KiB.
    "grpc.http2.bdp_probe": 0,
    "grpc.max_concurrent_streams": _MAX_STREAMS,
    "grpc.server_handshake_timeout_ms": 10_000,
    "grpc.max_connection_idle_ms": 5 * 60_000,
    # Clients must reconnect, so a certificate that has expired or whose CA was replaced loses its access.
    "grpc.max_connection_age_ms": 60 * 60_000,
    "grpc.max_connection_age_grace_ms": 60_000,
    "grpc.keepalive_time_ms": 60_000,
    "grpc.keepalive_timeout_ms": 20_000,
}


def limited_server(executor: ThreadPoolExecutor) -> grpc.Server:
    """Return a server without ports and services. The executor should have `WORKERS` threads."""
    return grpc.server(
        executor,
        interceptors=[_LargeRequestLock()],
        options=list(_SERVER_OPTIONS.items()),
        maximum_concurrent_rpcs=4 * _MAX_STREAMS,
    )


class _LargeRequestLock(grpc.ServerInterceptor):
    """Decodes and handles large requests one at a time, because a decoded message can take many times its size."""

    def __init__(self) -> None:
        self._lock = threading.Lock()

    @override
    def intercept_service(
        self,
        continuation: Callable[[grpc.HandlerCallDetails], grpc.RpcMethodHandler[Any, Any] | None],
        handler_call_details: grpc.HandlerCallDetails,
    ) -> grpc.RpcMethodHandler[Any, Any] | None:
        handler = continuation(handler_call_details)
        if handler is None or handler.unary_unary is None or handler.request_deserializer is None:
            return handler
        decode, respond = handler.request_deserializer, handler.unary_unary
        is_delete = handler_call_details.method.endswith("/NodeGroupDeleteNodes")

        def handle(message: bytes, context: grpc.ServicerContext) -> Any:
            if is_delete and len(message) > MAX_DELETE_REQUEST_BYTES:
                return context.abort(
                    grpc.StatusCode.RESOURCE_EXHAUSTED,
                    f"the request has more than {MAX_DELETE_REQUEST_BYTES} bytes. Delete fewer nodes at once",
                )
            with self._lock if len(message) > _SMALL_REQUEST_BYTES else nullcontext():
                try:
                    return respond(decode(message), context)
                except DecodeError:
                    return context.abort(grpc.StatusCode.INTERNAL, "the request is not a valid protobuf message")

        return grpc.unary_unary_rpc_method_handler(handle, response_serializer=handler.response_serializer)
