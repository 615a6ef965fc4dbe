"""Puts the rules of `ufw limit` in front of a loopback port, without changing the firewall of this computer."""

import asyncio
import contextlib
import os
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import SimpleNamespace

_RULES = """
new='-p tcp --dport {port} -m conntrack --ctstate NEW -m recent'
iptables -A INPUT $new --set
iptables -A INPUT $new --update --seconds 30 --hitcount 6 -j REJECT
"""


async def _copy(reader, writer):
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while data := await reader.read(2**16):
            writer.write(data)


async def _relay(port, reader, writer):
    with contextlib.closing(writer), contextlib.suppress(OSError):
        server_reader, server_writer = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(_copy(reader, server_writer), _copy(server_reader, writer))


@contextlib.contextmanager
def behind_ufw_limit(machine):
    """Start the machine in a new network namespace, and relay its port. Afterwards, the result has `rejections`."""
    result, stop = SimpleNamespace(), asyncio.Event()

    async def serve():
        async with await asyncio.start_server(partial(_relay, machine.port), sock=listener):
            await stop.wait()

    def count_rejections():
        rules = subprocess.check_output(["iptables", "--list", "INPUT", "--verbose", "--numeric"], text=True)
        return int(re.search(r"(?m)^ *(\d+) +\d+ REJECT", rules)[1])

    with (
        socket.create_server(("127.0.0.1", machine.port)) as listener,
        contextlib.closing(asyncio.new_event_loop()) as loop,
        ThreadPoolExecutor(1) as thread,
        contextlib.ExitStack() as running,
    ):
        thread.submit(os.unshare, os.CLONE_NEWNET).result()  # It applies only to that thread and its children.
        thread.submit(subprocess.check_call, ["ip", "link", "set", "lo", "up"]).result()
        thread.submit(running.enter_context, machine).result()
        thread.submit(subprocess.check_call, ["sh", "-ec", _RULES.format(port=machine.port)]).result()
        serving = thread.submit(loop.run_until_complete, serve())
        try:
            yield result
        finally:
            loop.call_soon_threadsafe(stop.set)
            serving.result()
            result.rejections = thread.submit(count_rejections).result()
            thread.submit(running.close).result()
