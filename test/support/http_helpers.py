"""HTTP helpers: run a server in a thread, send requests to it, and receive notifications."""

import contextlib
import http.client
import queue
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

from aiohttp import web

from homelab_autoscaler.runtime import StopSignal

TIMEOUT_SECONDS = 60


@contextlib.contextmanager
def run_in_thread(run):
    """Call `run(stop)` in a thread until the block ends. Yields the stop signal."""
    stop = StopSignal()
    thread = threading.Thread(target=run, args=(stop,))
    thread.start()
    try:
        yield stop
    finally:
        stop.set()
        thread.join(TIMEOUT_SECONDS)
    assert not thread.is_alive()


@contextlib.contextmanager
def open_response(port, path, headers=None, *, method="GET", tls=None):
    """Send a request to a local port and yield the response with its body unread."""
    if tls:
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS, context=tls)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)
    with contextlib.closing(connection):
        connection.request(method, path, headers=headers or {})
        with connection.getresponse() as response:
            yield response


def fetch_response(*arguments, **options):
    """Send a request like `open_response` and return its `status`, `headers` and `body`."""
    with open_response(*arguments, **options) as response:
        return SimpleNamespace(status=response.status, headers=response.headers, body=response.read())


@contextlib.contextmanager
def notification_receiver(tls=None):
    """Run a server that records POST requests. With a `tls` context, it serves HTTPS.

    Yields an object with `url`, `next()` to wait for the next request, `empty()`, and `answers`. Append (status,
    headers) to `answers` to override the default 200 once. A status of None closes the connection without a response.
    """
    posts, answers = queue.Queue(), []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            status, headers = answers.pop(0) if answers else (200, {})
            posts.put(SimpleNamespace(path=self.path, headers=self.headers, body=body))
            if status is not None:
                self.send_response_only(status)
                for header in headers.items():
                    self.send_header(*header)
                self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}/s3cret-topic"
        try:
            yield SimpleNamespace(
                url=url, answers=answers, next=lambda: posts.get(timeout=TIMEOUT_SECONDS), empty=posts.empty
            )
        finally:
            server.shutdown()


def text_route(path, text):
    """Return an aiohttp route that responds with `text`."""

    async def handle(_):
        return web.Response(text=text)

    return web.get(path, handle)


def http2_frame(kind, flags, stream, payload=b""):
    """Encode an HTTP/2 frame. The kinds include HEADERS (1), RST_STREAM (3), SETTINGS (4) and CONTINUATION (9)."""
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(4, 0, 0)
