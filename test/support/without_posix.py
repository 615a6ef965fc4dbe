"""Runs the CLI without the modules and functions that Python lacks on Windows: `python without_posix.py ARGUMENTS`.

Only this project's imports are affected, because libraries choose their code by `sys.platform`.
"""

import asyncio
import builtins
import importlib
import re
import sys
import types

MISSING_MODULES = {"fcntl", "grp", "pty", "pwd", "readline", "resource", "syslog", "termios", "tty"}
MISSING_NAMES = {
    "os": r"fork|killpg|uname|sysconf|setsid|mkfifo|pread|set_blocking|f?chown|fchmod|(tc)?[gs]et(e?[ug]id|pg\w+)"
    r"|(posix_spawn|POSIX_|eventfd|memfd).*|O_(CLOEXEC|NOFOLLOW|NONBLOCK|DIRECTORY)",
    "select": r"e?poll|E?POLL.*",
    "signal": r"SIG(HUP|QUIT|KILL|ALRM|PIPE|CHLD|USR\d|WINCH|STOP|TSTP|CONT)|alarm|setitimer|pause|pthread_.*",
    "socket": r"AF_(UNIX|NETLINK|PACKET)|SO_(PEERCRED|REUSEPORT)|TCP_USER_TIMEOUT",
    "time": r"tzset|clock_gettime",
}
real_import = builtins.__import__


def import_as_on_windows(name, importer=None, *arguments, **keywords):
    if not (importer or {}).get("__name__", "").startswith("homelab_"):
        return real_import(name, importer, *arguments, **keywords)
    if name in MISSING_MODULES:
        raise ModuleNotFoundError(name=name)
    module = real_import(name, importer, *arguments, **keywords)
    if name == "sys":
        return types.SimpleNamespace(**vars(sys) | {"platform": "win32"})
    if name in MISSING_NAMES:
        kept = {key: value for key, value in vars(module).items() if not re.fullmatch(MISSING_NAMES[name], key)}
        return types.SimpleNamespace(**kept)
    return module


class ProactorLoop(asyncio.SelectorEventLoop):
    """The default event loop of Windows, as far as it differs."""

    add_reader = asyncio.AbstractEventLoop.add_reader
    add_signal_handler = asyncio.AbstractEventLoop.add_signal_handler


if __name__ == "__main__":
    builtins.__import__ = import_as_on_windows
    asyncio.events.new_event_loop = ProactorLoop
    sys.exit(importlib.import_module("homelab_autoscaler.cli.__main__").main())
