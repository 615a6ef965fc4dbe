"""Both ends of HTTP for tests: a runnable that runs, a client that asks, a server that takes notices."""

import contextlib
import http.client
import queue
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

from aiohttp import web

from homelab_autoscaler.runtime import StopSignal

PATIENCE = 60


@contextlib.contextmanager
def running(run):
    """Runs until the block ends, or the signal that it yields is set."""
    stop = StopSignal()
    thread = threading.Thread(target=run, args=(stop,))
    thread.start()
    try:
        yield stop
    finally:
        stop.set()
        thread.join(PATIENCE)
    assert not thread.is_alive()


@contextlib.contextmanager
def opened(port, path, headers=None, *, method="GET", tls=None):
    """An answer of this machine whose body is not read yet."""
    if tls:
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=PATIENCE, context=tls)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    with contextlib.closing(connection):
        connection.request(method, path, headers=headers or {})
        with connection.getresponse() as answer:
            yield answer


def asked(*arguments, **options):
    """Status, headers and body of an answer; see `opened`."""
    with opened(*arguments, **options) as answer:
        return SimpleNamespace(status=answer.status, headers=answer.headers, body=answer.read())


@contextlib.contextmanager
def inbox():
    """A server for POSTs: its `url`, the `next` that came, and `answers` (status, headers) to give before any 200."""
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
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/s3cret-topic"
        try:
            yield SimpleNamespace(url=url, answers=answers, next=lambda: posts.get(timeout=PATIENCE), empty=posts.empty)
        finally:
            server.shutdown()


def text_route(path, text):
    """Return an aiohttp route that responds with `text`."""

    async def handle(_):
        return web.Response(text=text)

    return web.get(path, handle)
