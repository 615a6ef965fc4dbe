"""Run uv with the package index, certificates and proxy that pip is configured to use.

uv reads neither pip.conf nor the PIP_* variables. The Makefile runs this script with the system's Python, so it may
import only the standard library.

Usage: run_uv.py VENV --bootstrap    install uv into the virtual environment VENV with pip
       run_uv.py VENV ARGUMENT...    run the uv of VENV

If a package has no build for this Python, the script prints the command in the variable PYTHON_FIX.
"""

import ast
import importlib.metadata
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
INSTALLER_LOCK = ROOT / "requirements" / "installer.lock"
MINIMUM_PIP = (22, 3)  # the first version with the --python option
UV_VARIABLES = {
    "index-url": ("UV_DEFAULT_INDEX",),
    "trusted-host": ("UV_INSECURE_HOST",),
    "cert": ("SSL_CERT_FILE",),
    "client-cert": ("SSL_CLIENT_CERT",),
    "proxy": ("HTTP_PROXY", "HTTPS_PROXY"),
}


def has_recent_pip() -> bool:
    """Return whether the running Python has a pip that can install into another environment."""
    try:
        version = importlib.metadata.version("pip")
    except importlib.metadata.PackageNotFoundError:
        return False
    return tuple(int(part) for part in version.split(".")[:2] if part.isdigit()) >= MINIMUM_PIP


def find_pip(venv: Path) -> list[str]:
    """Return the command that runs pip. Prefer the system's pip, because adding one to `venv` takes several seconds."""
    if has_recent_pip():
        return [sys.executable, "-m", "pip"]
    python = str(venv / "bin" / "python")
    if not any(venv.glob("lib/*/site-packages/pip")):
        ensurepip = subprocess.run([python, "-m", "ensurepip"], stdout=subprocess.DEVNULL, check=False)
        if ensurepip.returncode:
            sys.exit(
                f"Cannot install packages: {sys.executable} has neither a recent pip nor a working ensurepip module. "
                "On Debian or Ubuntu, run: sudo apt-get install python3-venv"
            )
    return [python, "-m", "pip"]


def uv_environment(pip: list[str]) -> dict[str, str]:
    """Return the current environment with pip's settings added. A UV_* variable that is already set is kept."""
    lines = subprocess.check_output([*pip, "config", "list"], text=True).splitlines()
    settings = dict(line.split("=", 1) for line in lines)
    variables = {"UV_SYSTEM_CERTS": "true", **os.environ}
    if bundle := os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE"):
        variables["SSL_CERT_FILE"] = bundle
    for section in ("global", "install", ":env:"):  # later sections take precedence, as in pip
        for option, names in UV_VARIABLES.items():
            quoted = settings.get(f"{section}.{option}", "''")  # pip prints values as Python string literals
            value = " ".join(ast.literal_eval(quoted).split())
            if value:
                variables |= dict.fromkeys(names, os.path.expanduser(value))  # noqa: PTH111 - Path would corrupt a URL
    return variables | {name: value for name, value in os.environ.items() if name.startswith("UV_")}


def explain_missing_wheel(errors: str) -> str:
    """Return a message if uv found no build of a package and the preferred Python may have one, or an empty text."""
    missing = re.search(r"(\S+)\s+has\s+no\s+(usable\s+)?wheels", errors)
    version, fix = f"{sys.version_info.major}.{sys.version_info.minor}", os.environ.get("PYTHON_FIX")
    if not missing or not fix or version == (ROOT / ".python-version").read_text("utf-8").strip():
        return ""
    return f"{missing[1]} has no build for Python {version} on this system. Run: {fix}\n"


def main() -> int:
    """Return the exit code of pip or uv."""
    venv, arguments = Path(sys.argv[1]), sys.argv[2:]
    pip = find_pip(venv)
    if arguments == ["--bootstrap"]:
        options = ["--quiet", "--disable-pip-version-check", "--no-compile", "--require-hashes", "--only-binary=:all:"]
        return subprocess.call([*pip, "--python", venv / "bin" / "python", "install", *options, "-r", INSTALLER_LOCK])
    command = [str(venv / "bin" / "uv"), *arguments]
    result = subprocess.run(command, env=uv_environment(pip), stderr=subprocess.PIPE, text=True, check=False)
    sys.stderr.write(explain_missing_wheel(result.stderr) or result.stderr)
    return result.returncode


if __name__ == "__main__":
    sys.exit(main())
