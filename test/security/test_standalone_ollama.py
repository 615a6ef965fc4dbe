"""Runs examples/ollama-standalone with a real nginx, and with the operator's real role, webhook and policies.

KEDA, the kubelet, Ollama, the power commands and the activity check's answer are simulated.
"""

import asyncio
import contextlib
import io
import re
import shutil
import socket
from pathlib import Path

import aiohttp
import pytest
import yaml
from aiohttp import web
from http_helpers import text_route
from installed.cluster import ROOT
from installed.secured import SecuredCluster
from keda import scaler
from machine_ports import drop_packets

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.client import HttpClient
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.security, pytest.mark.exhaustive, pytest.mark.timeout(900)]

MACHINE = "llm-1"
PROMPT = b"a" * 2_000_000
"""Larger than nginx's default limit."""


class Example:
    """The example's objects, with loopback addresses and free ports, and the simulated parts around them."""

    def __init__(self, cluster, folder, port):
        self.cluster, self.folder, self.port = cluster, folder, port
        self.proxy_port, self.ready_pods, self.token_received = free_port(), [], asyncio.Event()
        self.proxy_url = f"http://127.0.0.1:{self.proxy_port}"

    def read(self, file):
        text = (ROOT / "examples/ollama-standalone" / file).read_text()
        host, port = self.port.getsockname()
        changes = {"192.0.2.71": host, "11434": port, "port: 22": f"port: {port}", "8080": self.proxy_port}
        changes["listen "] = "listen 127.0.0.1:"
        return list(yaml.safe_load_all(re.sub("|".join(changes), lambda old: str(changes[old[0]]), text)))

    def install(self):
        cluster = self.cluster
        (allowed,) = self.read("values.yaml")[0]["probes"]["allowed"]
        cluster.start_operator(f"--allowed-probe={allowed}", "--wake-on-lan")
        cluster.add_hardware("worker", on=True)
        cluster.add_hardware(MACHINE, join_refused=True, boot_seconds=8)
        group, slot = self.read("pool.yaml")
        group["spec"]["wakeOnDemand"]["idleTimeout"] = "2s"
        cluster.apply_objects([group])
        assert not cluster.kubectl("create", "--dry-run=server", "-f-", stdin=yaml.safe_dump(slot)).stderr
        address = "http://{}:{}".format(*self.port.getsockname())
        check = {"address": address, "request": {"path": "/"}, "inUseValues": ["busy"], "idleValues": ["idle"]}
        cluster.pool().create_slot(MACHINE, None, probe=slot["spec"]["probe"], activityCheck={"http": check})
        cluster.pool().client.patch(Node, MACHINE, cluster.pool().namespace, MergePatch({"metadata": slot["metadata"]}))
        _, _, deployment, _ = bodies = self.read("proxy.yaml")
        deployment["spec"]["replicas"] = 0
        cluster.apply_objects(bodies)

    async def run_ollama(self):
        """Drop all packets unless the machine is up. Send the second token only after the client has the first."""

        async def generate(request):
            assert await request.content.read() == PROMPT
            response = web.StreamResponse()
            await response.prepare(request)
            await response.write(b"first\n")
            await self.token_received.wait()
            await response.write(b"second\n")
            return response

        app = web.Application()
        app.add_routes([text_route("/", "idle"), web.post("/api/generate", generate)])
        runner = web.AppRunner(app, shutdown_timeout=1)
        await runner.setup()
        await web.SockSite(runner, self.port).start()
        try:
            while True:
                drop_packets(self.port, enabled=self.cluster.power(MACHINE) != "up")
                await asyncio.sleep(0.05)
        finally:
            await runner.cleanup()

    async def run_proxy(self, api):
        """Run nginx and the pod's readiness probe, which the simulated kubelet does not."""
        _, config, deployment, _ = self.read("proxy.yaml")
        path = deployment["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"]
        paths = "".join(f"{name}_temp_path .;" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(
            "daemon off; master_process off; pid nginx.pid; events {} "
            f"http {{ access_log off; {paths} {config['data']['default.conf']} }}"
        )
        program = shutil.which("nginx") or "/usr/sbin/nginx"
        nginx = await asyncio.create_subprocess_exec(program, "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        try:
            while nginx.returncode is None:
                pods, is_ready = (await api.get("/api/v1/namespaces/ollama/pods"))["items"], False
                with contextlib.suppress(aiohttp.ClientError, TimeoutError):
                    async with asyncio.timeout(1), aiohttp.request("GET", self.proxy_url + path) as response:
                        is_ready = response.ok
                self.ready_pods[:] = pods if is_ready else []
                await asyncio.sleep(0.2)
        finally:
            nginx.kill()
            await nginx.wait()

    async def send_request(self, url):
        self.token_received.clear()
        async with (
            asyncio.timeout(120),
            aiohttp.request("POST", f"{url}api/generate", data=io.BytesIO(PROMPT)) as response,
        ):
            assert (response.status, await response.content.readline()) == (200, b"first\n")
            await asyncio.sleep(5)  # Longer than the idle timeout.
            assert self.cluster.power(MACHINE) == "up"
            self.token_received.set()
            assert await response.read() == b"second\n"


async def send_two_requests(example):
    cluster = example.cluster
    deployment = "/apis/apps/v1/namespaces/ollama/deployments/ollama"
    async with (
        HttpClient.from_kubeconfig(read_kubeconfig(Path(cluster.kubeconfig))) as api,
        scaler(api, deployment, example.ready_pods.copy, example.proxy_url) as url,
        asyncio.TaskGroup() as group,
    ):
        tasks = [group.create_task(example.run_ollama()), group.create_task(example.run_proxy(api))]
        for _ in range(2):
            await example.send_request(url)
            await asyncio.to_thread(cluster.pool().until, "the shutdown begins", lambda: cluster.power(MACHINE) != "up")
        for task in tasks:
            task.cancel()


def test_request_is_answered_when_the_machine_is_off_or_shutting_down(tmp_path):
    (tmp_path / "nginx").mkdir()
    with SecuredCluster(tmp_path) as cluster, socket.create_server(("127.0.9.71", 0)) as port:
        drop_packets(port)
        example = Example(cluster, tmp_path / "nginx", port)
        example.install()
        assert not cluster.commands(MACHINE)
        asyncio.run(send_two_requests(example))
        assert cluster.commands(MACHINE) == ["on", "off", "on", "off"]
