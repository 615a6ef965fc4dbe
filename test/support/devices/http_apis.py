"""Devices for the `http` driver. Each follows the source that its docstring names."""

import shutil
from datetime import UTC, datetime, timedelta
from types import MappingProxyType

from devices.base import Fault
from devices.http import PASSWORD, RELAY_HAS_NO_TRANSITION, USER, HttpDevice
from devices.process import ServerProcess, tcp_ready
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from kube_sandbox.net import free_port

_ESPHOME_STATE = {"field": "state", "onValues": ["ON"], "offValues": ["OFF"]}


class EspHomePlug(HttpDevice):
    """A plug with ESPHome's web server. See components/web_server/web_server.cpp in ESPHome 2026.10."""

    driver = "http"
    immune_to = RELAY_HAS_NO_TRANSITION

    def settings(self):
        return {
            "address": self.address,
            "auth": "basic",
            "secretName": "device",
            "powerOn": {"method": "POST", "path": "/switch/relay/turn_on"},
            "powerOff": {"method": "POST", "path": "/switch/relay/turn_off"},
            "offEffect": "cutPower",
            "status": {"path": "/switch/relay", **_ESPHOME_STATE},
            "meter": {"path": "/sensor/power", "field": "value"},
        }

    def answer(self, method, path, query, body):
        match method, path:
            case "POST", "/switch/relay/turn_on" | "/switch/relay/turn_off":
                self.machine.command(on=path.endswith("_on"))
                return 200, None
            case "GET", "/switch/relay":
                return self._entity("switch/relay")
            case "GET", "/sensor/power":
                return 200, {"id": "sensor/power", "value": self.machine.watts, "state": f"{self.machine.watts} W"}
        return 404, None

    def _entity(self, name):
        state = self.machine.report(on="ON", off="OFF")
        return 200, {"id": name, "value": state == "ON", "state": state}


class EspHomeButton(EspHomePlug):
    """An ESPHome board on a PC's power button and power LED, with MD5 Digest authentication."""

    has_button = True
    immune_to = MappingProxyType({Fault.TRANSITION: "an LED is on or off", Fault.WRONG_METER: "there is no meter"})

    def settings(self):
        press = {"method": "POST", "path": "/button/power_button/press"}
        status = {"path": "/binary_sensor/power_led", **_ESPHOME_STATE}
        button = {"powerOn": press, "powerOff": press, "offEffect": "shutdown", "toggle": True, "status": status}
        return {"address": self.address, "auth": "digest", "secretName": "device", **button}

    def challenge(self, request, method, path, query):
        if self.has_digest(request, "md5", "Login Required", "5d2c"):
            return None
        return 'Digest realm="Login Required", qop="auth", nonce="5d2c", opaque="77b0"'

    def answer(self, method, path, query, body):
        if (method, path) == ("POST", "/button/power_button/press"):
            self.machine.command(on=not self.machine.on)
            return 200, None
        return self._entity("binary_sensor/power_led") if path == "/binary_sensor/power_led" else (404, None)


class TuringPi(HttpDevice):
    """The BMC of a Turing Pi 2, with the machine as node 1. See src/api/legacy.rs in bmcd 2.3.7."""

    driver = "http"

    def answer(self, method, path, query, body):
        if (method, path, query["type"]) != ("GET", "/api/bmc", "power"):
            return 404, None
        if query["opt"] == "set":
            self.machine.command(on={"0": False, "1": True}[query["node1"]])
            return 200, {"response": [{"result": "ok"}]}
        nodes = {"node1": self.machine.report(on="1", off="0", unknown="Unknown")}
        return 200, {"response": [{"result": [{**nodes, "node2": "1", "node3": "0", "node4": "0"}]}]}

    def settings(self):
        return {"address": self.address}


class MikroTik(HttpDevice):
    """A switch with RouterOS 7, with the machine on ether2. See "REST API" and "PoE-Out" in MikroTik's manual."""

    driver = "http"

    def answer(self, method, path, query, body):
        port = {"name": "ether2", "poe-out": "auto-on" if self.machine.on else "off"}
        match method, path.removeprefix("/rest/interface/ethernet/poe"), body:
            case "GET", "", None:
                ports = [{"name": "ether1", "poe-out": "off"}, port]
                return 200, [one for one in ports if query.items() <= one.items()]
            case "POST", "/set", {"numbers": "ether2", "poe-out": "auto-on" | "off" as mode}:
                self.machine.command(on=mode != "off")
                return 200, []
            case "POST", "/monitor", {"numbers": "ether2", "once": _}:
                return 200, [port | ({"poe-out-power": str(self.machine.watts)} if self.machine.on else {})]
        return 400, {"error": 400, "message": "Bad Request", "detail": "no such command"}

    def settings(self):
        return {"address": self.address}


class SleepOnLan(HttpDevice):
    """Sleep-On-LAN on the machine itself. See src/listener_http.go in https://github.com/SR-G/sleep-on-lan."""

    driver = "http"

    def answer(self, method, path, query, body):
        if (method, path) != ("GET", "/sleep"):
            return 404, None
        self.machine.command(on=False)
        return 200, {"Operation": "sleep", "Result": True}

    def settings(self):
        return {"address": self.address}


_NGINX_CONFIG = """
daemon off; master_process off; pid nginx.pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {{
        listen 127.0.0.1:{port} ssl;
        ssl_certificate server.pem; ssl_certificate_key server.pem;
        auth_basic plug; auth_basic_user_file users;
        location / {{ proxy_pass {upstream}; }}
    }}
}}
"""


class Nginx(EspHomePlug):
    """A real nginx, which provides TLS and checks the login, in front of the plug."""

    def __enter__(self):
        super().__enter__()
        now, day, port = datetime.now(UTC), timedelta(days=1), free_port()
        ca = create_ca("nginx", now, day)
        pair = issue_server_certificate(ca, ["127.0.0.1"], now, day)
        for secrets in (self.secrets, self.wrong_secrets):
            secrets["ca.crt"] = ca.certificate.decode()
        (self.folder / "server.pem").write_bytes(pair.certificate + pair.key)
        (self.folder / "users").write_text(f"{USER}:{{PLAIN}}{PASSWORD}\n")
        (self.folder / "nginx.conf").write_text(_NGINX_CONFIG.format(port=port, upstream=self.address))
        command = [shutil.which("nginx") or "/usr/sbin/nginx", "-e", "stderr", "-p", self.folder, "-c", "nginx.conf"]
        self._nginx = ServerProcess(command, self.folder / "nginx.log", tcp_ready(port))
        self.address, self.port = f"https://127.0.0.1:{port}", port
        return self

    def settings(self):
        return {**super().settings(), "caSecretName": "device"}

    def challenge(self, request, method, path, query):
        return None

    def stop(self):
        self._nginx.stop()
        super().stop()
