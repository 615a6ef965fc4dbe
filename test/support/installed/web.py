"""An HTTP client with cookies, and a real nginx in front of the web UI."""

import contextlib
import http.client
import io
import json
import re
import socket
import ssl
import subprocess
from datetime import UTC, datetime, timedelta
from http.cookies import SimpleCookie
from types import SimpleNamespace
from urllib.parse import urlencode

from doc_snippets import code_blocks
from http_helpers import TIMEOUT_SECONDS

from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.runtime.certs.pki import create_ca, issue_server_certificate
from homelab_autoscaler.web.urls import DASHBOARD, SIGN_IN
from kube_sandbox.net import free_port
from kube_sandbox.testing.sync import eventually

PROXY_SECRET = "0123456789abcdef" * 4
CARELESS = "/careless"
"""Below this path, nginx passes on the groups header of the client."""
_NGINX = """
daemon off; master_process off; pid nginx.pid; error_log error.log;
events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    ssl_certificate tls.pem; ssl_certificate_key tls.pem;
    upstream web-ui { server 127.0.0.1:%(backend)d; }
    map $cookie_login $groups_of_login { default ""; child "school,family"; }
    server {
        listen 127.0.0.1:%(port)d ssl;
        %(location)s
        %(careless_location)s
        location = /auth {
            internal;
            proxy_pass_request_body off;
            proxy_set_header Content-Length "";
            proxy_pass https://127.0.0.1:%(other_port)d;
        }
    }
    # The identity provider, which believes the cookie `login`, and a foreign site.
    server {
        listen 127.0.0.1:%(other_port)d ssl;
        location = /auth {
            if ($cookie_login = "") { return 401; }
            add_header Remote-User $cookie_login;
            add_header Remote-Groups $groups_of_login;
            return 204;
        }
        location / { default_type text/html; return 200 "<title>Another site</title>"; }
    }
}
"""
_WITHOUT_FORWARD_AUTH = "location / { proxy_set_header Host $http_host; proxy_pass https://web-ui; }"


@contextlib.contextmanager
def nginx(folder, backend_port, *, forward_auth):
    """Run nginx with TLS. Yields its `port`, its `origin`, and the `other_port` of a foreign site."""
    now, lifetime = datetime.now(UTC), timedelta(days=1)
    pair = issue_server_certificate(create_ca("nginx", now, lifetime), ["127.0.0.1"], now, lifetime)
    (folder / "tls.pem").write_bytes(pair.certificate + pair.key)
    documented = code_blocks("guides/web-ui-access.md", "nginx")[0].replace("SECRET", PROXY_SECRET)
    ports = {"port": free_port(), "other_port": free_port()}
    location = documented if forward_auth else _WITHOUT_FORWARD_AUTH
    careless = location.replace("location /", f"location {CARELESS}/").replace("//web-ui", "//web-ui/")
    careless = careless.replace("proxy_set_header Remote-Groups $groups;", "")
    values = {**ports, "backend": backend_port, "location": location, "careless_location": careless}
    (folder / "nginx.conf").write_text(_NGINX % values)
    with subprocess.Popen(["/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log"]) as process:

        def is_listening():
            assert process.poll() is None, (folder / "error.log").read_text()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", ports["port"])) == 0

        try:
            eventually(is_listening, "nginx listens")
            yield SimpleNamespace(**ports, origin=f"https://127.0.0.1:{ports['port']}")
        finally:
            process.kill()


class CookieClient:
    """Sends requests to a local port and keeps cookies. It follows no redirects and verifies no certificate.

    Args:
        headers: Sent with every request, as a dict or as pairs, which can repeat a name.
    """

    def __init__(self, port, headers=(), *, tls=True, **cookies):
        self.port, self.cookies = port, cookies
        self._headers = list(headers.items() if isinstance(headers, dict) else headers)
        self._tls = None
        if tls:
            self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self._tls.check_hostname, self._tls.verify_mode = False, ssl.CERT_NONE

    @contextlib.contextmanager
    def open(self, path, headers=None, body=None):
        """Send a GET request, or a POST request if there is a body. Yields the response with its body unread."""
        kind, options = http.client.HTTPSConnection, {"context": self._tls}
        if self._tls is None:
            kind, options = http.client.HTTPConnection, {}
        extra = {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items())} if self.cookies else {}
        extra |= {} if body is None else {"Content-Length": len(body)}
        with contextlib.closing(kind("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS, **options)) as connection:
            connection.putrequest("GET" if body is None else "POST", path)
            for header in (*self._headers, *(extra | (headers or {})).items()):
                connection.putheader(*header)
            connection.endheaders(body)
            with connection.getresponse() as response:
                cookies = SimpleCookie(response.headers.get("Set-Cookie", ""))
                self.cookies |= {name: cookie.value for name, cookie in cookies.items()}
                yield response

    def request(self, path, headers=None, body=None):
        """Like `open`, but return the `status`, `headers` and `text`."""
        with self.open(path, headers, body) as response:
            return SimpleNamespace(status=response.status, headers=response.headers, text=response.read().decode())

    def page(self, path=DASHBOARD):
        return self.request(path, {"Accept": "text/html"})

    def csrf_token(self, path=DASHBOARD):
        return re.search(r'name="csrf_token"[^>]* value="([^"]+)"', self.page(path).text)[1]

    def post_form(self, path, headers=None, **fields):
        headers = {"Content-Type": "application/x-www-form-urlencoded", **(headers or {})}
        return self.request(path, headers, urlencode(fields).encode())

    def post_json(self, path, body=None, headers=None):
        headers = {"Content-Type": "application/json", **(headers or {})}
        return self.request(path, headers, json.dumps(body or {}).encode())

    def sign_in(self, token, query=""):
        return self.post_form(SIGN_IN + query, csrf_token=self.csrf_token(SIGN_IN), token=token)

    def redeem(self, code, headers=None):
        return self.post_form(SIGN_IN, headers, csrf_token=self.csrf_token(SIGN_IN), code=code)


def web_login(kubeconfig, *arguments, url="https://machines.example.com"):
    """Run `web-login`. Return its `exit_code` and `text`, and the `link` and `code` if it printed them."""
    output = io.StringIO()
    default = [] if any(argument.startswith("--url") for argument in arguments) else [f"--url={url}"]
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        exit_code = main(["web-login", f"--kubeconfig={kubeconfig}", *default, *arguments])
    link = re.search(r"https://\S+#(\S+)", output.getvalue()) or (None, None)
    return SimpleNamespace(exit_code=exit_code, text=output.getvalue(), link=link[0], code=link[1])
