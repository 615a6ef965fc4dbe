#!/venv/bin/python
"""Run the simulated autoscaler in the Deployment of Cluster Autoscaler, with its flags and its liveness probe."""

import http.server
import sys
import threading

import typer

from homelab_simulation.autoscaler.__main__ import run_autoscaler

SUPPORTED_FLAGS = ("--cloud-config=", "--node-info-", "--scale-down-", "--startup-taint=")


class HealthCheck(http.server.BaseHTTPRequestHandler):
    """Answers the liveness probe."""

    def do_GET(self) -> None:
        """Report that the process is running."""
        self.send_response_only(200)
        self.end_headers()


if __name__ == "__main__":
    threading.Thread(target=http.server.HTTPServer(("", 8085), HealthCheck).serve_forever, daemon=True).start()
    sys.argv[1:] = [flag for flag in sys.argv[1:] if flag.startswith(SUPPORTED_FLAGS)]
    typer.run(run_autoscaler)
