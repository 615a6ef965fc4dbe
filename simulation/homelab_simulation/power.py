"""`python -m homelab_simulation.power on|off <machine>` sends a power command from a Job in the sandbox.

The BMC's base URL comes from `SANDBOX_BMC`. The BMC's log of power commands records `JOB_NAME`, or else `POD_NAME`,
as the sender. The module uses only the standard library so that it starts quickly.

Exit codes: 0 if the machine confirmed the command, 1 if it did not, 2 for wrong usage.
"""

import json
import os
import sys
import urllib.error
import urllib.parse
import urllib.request
from typing import Final

_USAGE: Final = "usage: python -m homelab_simulation.power on|off MACHINE   (SANDBOX_BMC=http://… in the environment)"
_TIMEOUT: Final = 30.0


def send_command(base: str, machine: str, command: str, sender: str) -> str:
    """Send a power command and return the BMC's result, such as `accepted`.

    Raises:
        RuntimeError: The machine rejected the command, does not exist or did not respond.
    """
    url = f"{base.rstrip('/')}/machines/{urllib.parse.quote(machine, safe='')}/power"
    if not url.startswith(("http://", "https://")):
        raise RuntimeError(f'SANDBOX_BMC: "{base}" is not an HTTP address')
    body = json.dumps({"command": command, "sender": sender}).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})  # noqa: S310 - checked above
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # Never use a proxy for loopback.
    try:
        with opener.open(request, timeout=_TIMEOUT) as response:
            result: str = json.load(response)["result"]
            return result
    except urllib.error.HTTPError as error:
        try:
            with error:
                text = json.load(error)["error"]
        except ValueError, KeyError:
            text = f"HTTP {error.code}"
        raise RuntimeError(text) from None
    except OSError as error:
        raise RuntimeError(f"{base} does not respond: {error}") from None


def main(arguments: list[str] | None = None) -> int:
    """Run the command and return its exit code."""
    argv = sys.argv[1:] if arguments is None else arguments
    base = os.environ.get("SANDBOX_BMC", "")
    if len(argv) != 2 or argv[0] not in ("on", "off") or not base:
        print(_USAGE, file=sys.stderr)  # noqa: T201 - CLI output
        return 2
    command, machine = argv
    sender = os.environ.get("JOB_NAME") or os.environ.get("POD_NAME") or "shell"
    try:
        result = send_command(base, machine, command, sender)
    except RuntimeError as error:
        print(f"power {command} {machine}: {error}", file=sys.stderr)  # noqa: T201
        return 1
    print(f"power {command} {machine}: {result}")  # noqa: T201
    return 0


if __name__ == "__main__":
    sys.exit(main())
