"""The manager, which starts and stops all components of an operator process."""

from homelab_autoscaler.runtime.manager.manager import Manager, StopTimeoutError
from homelab_autoscaler.runtime.manager.options import ManagerOptions, Runnable
from homelab_autoscaler.runtime.manager.process import exit_now, run_process, stop_on_signals
from homelab_autoscaler.runtime.manager.runnable_group import GroupStopped

__all__ = [
    "GroupStopped",
    "Manager",
    "ManagerOptions",
    "Runnable",
    "StopTimeoutError",
    "exit_now",
    "run_process",
    "stop_on_signals",
]
