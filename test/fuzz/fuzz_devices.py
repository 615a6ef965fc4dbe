"""Fuzz functions for the replies of power devices, and for network frames. `fuzz_table.py` lists them."""

import io
import socket
from contextlib import ExitStack, closing, suppress
from ipaddress import IPv4Address
from itertools import cycle
from types import SimpleNamespace
from unittest.mock import patch

from fuzz_target import assert_short
from lan import packets

from homelab_autoscaler.connections.messages import Target
from homelab_autoscaler.connections.watcher import frames
from homelab_autoscaler.connections.watcher.proxy import AddressProxy, Station
from homelab_autoscaler.power.driver import DriverContext, NoMeterError, PowerError
from homelab_autoscaler.power.drivers.mqtt import MqttDriver
from homelab_autoscaler.power.drivers.wake_on_lan import magic_packet
from homelab_autoscaler.power.meter import plausible_watts
from homelab_autoscaler.power.request import PowerRequest
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.ups.nut import read_state

_MAX_REQUESTS = 100


class _Context(DriverContext):
    def __init__(self):
        super().__init__((), SimpleNamespace(monotonic=lambda: 0.0, wait=lambda _: None))
        self.transcript.start(io.StringIO())

    def _read_secret(self, name, key):
        return b"secret"


def http_device(driver_class, **settings):
    """Return a function that runs a driver against a device whose replies are the input, separated by `|`.

    A reply is either a whole HTTP response or only the body. The real HTTP client reads it from a socket.
    """
    model = driver_class.model.model_validate({"address": "http://device", "secretName": "login", **settings})

    def run(data):
        replies, requests = cycle(data.split(b"|")), iter(range(_MAX_REQUESTS))

        def connect(*_, **__):
            assert next(requests, None) is not None, "the device can make the driver send too many requests"
            reply = next(replies)
            ours, device = socket.socketpair()
            with device:  # urllib3 reads the reply even if the device closes the connection before the request.
                device.setblocking(False)
                device.send(reply if reply.startswith(b"HTTP/") else b"HTTP/1.0 200 OK\r\n\r\n" + reply)
            return stack.enter_context(ours)

        with ExitStack() as stack:
            stack.enter_context(patch("urllib3.util.connection.create_connection", connect))
            driver = stack.enter_context(closing(driver_class(model, _Context())))
            driver.read()
            with suppress(NoMeterError):
                assert_short(PowerResult(watts=plausible_watts(driver.watts()), watt_hours=driver.watt_hours()).text)
            with suppress(PowerError):
                driver.power_on()
            driver.read()

    return run


def mqtt_message(data):
    settings = {"broker": "mqtt://broker", "commandTopic": "set", "stateTopic": "state", "powerField": "ENERGY.Power.0"}
    settings["availabilityTopic"] = "online"
    driver = MqttDriver(MqttDriver.model.model_validate(settings), _Context())
    for topic in ("state", "online"):
        driver._on_message(topic, data, False)


def nut_replies(data):
    replies = cycle(data.decode("ascii", "replace").split("\n"))
    charge = read_state(lambda _: next(replies), "rack", ["USERNAME a"]).charge
    assert charge is None or 0 <= charge <= 100


_MACHINE = Target(address="192.0.2.51", ports=(445,), mac="52:54:00:00:00:51", is_down=True, is_shut_down=True)
_NODE = Station("52:54:00:00:00:02", IPv4Address("192.0.2.2"))


def valid_frames():
    mac, client, address = "52:54:00:00:00:20", "192.0.2.20", _MACHINE.address
    placeholder = AddressProxy(_MACHINE, _NODE, 0).placeholder
    for packet in (packets.tcp(client, address, 445), packets.udp(client, address, magic_packet(_MACHINE.mac))):
        yield packets.ip_frame(mac, placeholder, packet)
    yield from (packets.arp(mac, sender, address) for sender in (client, address))


def frame(data):
    """Pass the frame to a watcher that holds the address, and let the machine boot."""
    if not (received := frames.parse(data)):
        return
    proxy = AddressProxy(_MACHINE, _NODE, 0)
    for now in (1, 2, 3, 10):
        proxy.tick(now)
    actions = proxy.receive(received, 10)
    proxy.report(10).serialize()
    proxy.receive(frames.parse(packets.arp(_MACHINE.mac, _MACHINE.address, _NODE.ip)), 11)
    for action in (*actions, *proxy.port_opened(445)):
        assert not isinstance(action, frames.Frame) or type(frames.parse(frames.build(action))) is type(action)


def power_request(data):
    PowerRequest.from_json(data.decode(errors="replace")).to_json()
