"""Fuzz functions for the replies of power devices. `fuzz_table.py` lists them."""

import io
import socket
from contextlib import ExitStack, closing, suppress
from itertools import cycle
from types import SimpleNamespace
from unittest.mock import patch

from fuzz_target import assert_short

from homelab_autoscaler.power.driver import DriverContext, NoMeterError, PowerError
from homelab_autoscaler.power.drivers.mqtt import MqttDriver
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


def power_request(data):
    PowerRequest.from_json(data.decode(errors="replace")).to_json()
