"""Each nginx configuration in the examples and the documentation forwards WebSockets and the host name."""

import asyncio
import re

import aiohttp
import pytest
from aiohttp import web
from devices.process import ServerProcess, tcp_ready
from installed.cluster import ROOT

from kube_sandbox.net import free_port

pytestmark = pytest.mark.security

FILES = sorted(
    path.relative_to(ROOT).as_posix()
    for path in (*ROOT.glob("examples/**/*.yaml"), *ROOT.glob("docs/**/*.md"))
    if b"proxy_pass" in path.read_bytes()
)
HOST = "films.example.com:8443"


def http_block(file, port, backend):
    """Return the file's configuration, with a backend on loopback that also answers requests for authentication."""
    text = re.search(r"(?ms)(?:^```nginx\n|\.conf: \|\n)(.*?)^(?:```|---)", (ROOT / file).read_text())[1]
    text = re.sub(r"proxy_pass [^;]*;", f"proxy_pass http://127.0.0.1:{backend};", text)
    if "server {" not in text:
        text = f"server {{ listen 80; location = /auth {{ return 204; }} {text} }}"
    return re.sub(r"listen \d+", f"listen 127.0.0.1:{port}", text)


async def echo(request):
    socket = web.WebSocketResponse()
    if not socket.can_prepare(request):
        return web.Response(text=request.host)
    await socket.prepare(request)
    await socket.send_str(f"{request.host} {await socket.receive_str()}")
    await socket.close()
    return socket


async def call_through_proxy(port, backend):
    runner = web.ServerRunner(web.Server(echo))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", backend).start()
    try:
        async with (
            aiohttp.ClientSession(f"http://127.0.0.1:{port}", headers={"Host": HOST}) as client,
            client.get("/") as response,
            client.ws_connect("/socket") as socket,
        ):
            await socket.send_str("play")
            return await response.text(), await socket.receive_str()
    finally:
        await runner.cleanup()


@pytest.mark.parametrize("file", FILES)
def test_proxy_forwards_websockets_and_the_host_name(tmp_path, file):
    port, backend = free_port(), free_port()
    paths = "".join(f"{name}_temp_path .;" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (tmp_path / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {} "
        f"http {{ access_log off; {paths} {http_block(file, port, backend)} }}"
    )
    command = ["/usr/sbin/nginx", "-p", tmp_path, "-c", "nginx.conf", "-e", "stderr"]
    nginx = ServerProcess(command, tmp_path / "nginx.log", tcp_ready(port))
    try:
        assert asyncio.run(call_through_proxy(port, backend)) == (HOST, f"{HOST} play")
    finally:
        nginx.stop()
