"""Separates the owner's processes from those of the cluster, which must never trigger a reclaim.

The agent matches process names and command lines, and the author of a pod can influence both: the pod's processes can
have any name, and its volume paths appear in the command lines of the kubelet's helpers. Processes of pods, the kubelet
and the container runtime are therefore ignored. A container that the owner starts, for example with `docker run`, does
count as the owner's.
"""

import os
import re
from typing import Final

from homelab_autoscaler.reclaim.agent.procfs import Process, read_cgroup, read_process, read_stat

_POD_CGROUP: Final = re.compile(
    rb"kubepods|/cri-containerd-|/crio-|/k8s\.io/|[/-]pod[0-9a-f]{8}[-_]?[0-9a-f]{4}[-_]?[0-9a-f]{4}"
)
"""Matches the cgroup path of a pod, with any cgroup driver.

Inside the agent's cgroup namespace, paths are relative and can lack `kubepods`. `pod<UID>` matches those.
"""
_DAEMONS: Final = re.compile(rb"kubelet|kubelite|k0s|k3s(-.*)?|rke2(-.*)?|containerd|dockerd|cri-dockerd|crio")
"""Matches the process name of a kubelet, a distribution that embeds one, or a container runtime."""
_SHIMS: Final = re.compile(rb"containerd-shim.*|docker-containe.*|conmon(rs)?|runc(:.*)?|crun")
"""Matches the name of a process that starts or supervises one container. The kernel truncates names to 15 bytes."""
_POD_SHIM_ARGS: Final = re.compile(rb"k8s\.io|k8s_|kubepods")
"""Matches the command line of a shim that belongs to a pod."""
_POD_VOLUME_PATH: Final = b"/kubelet/pods/"
"""Appears in the command line of helpers that mount pod volumes. Some of them outlive the kubelet."""
_MAX_ANCESTORS: Final = 64


class ProcessFilter:
    """Decides whether a process belongs to the machine's owner.

    Args:
        proc: Mount point of procfs.
        match_pods: Treat processes in pods as the owner's.
        own_args: The agent's own arguments. Parent processes that repeat them, such as `sudo`, are ignored, because
            the arguments can contain the very patterns that the agent looks for.
    """

    def __init__(self, proc: str = "/proc", *, match_pods: bool = False, own_args: bytes = b"") -> None:
        self.proc = proc
        self._match_pods = match_pods
        self._own_pids = {os.getpid()}
        if own_args:
            self._own_pids |= self._wrapper_pids(own_args)

    def _wrapper_pids(self, own_args: bytes) -> set[int]:
        """Return the agent's nearest ancestors whose command lines repeat the agent's arguments."""
        pids: set[int] = set()
        pid = os.getppid()
        while pid > 1:
            process = read_process(self.proc, pid)
            if process is None or own_args not in process.cmdline:
                break
            pids.add(pid)
            stat = read_stat(self.proc, pid)
            if stat is None:
                break
            pid = stat.parent
        return pids

    def is_own_process(self, pid: int) -> bool:
        """Return whether the process is the agent or a wrapper of it, such as `sudo`."""
        return pid in self._own_pids

    def is_cluster_daemon(self, process: Process) -> bool:
        """Return whether the process is this machine's kubelet or container runtime. A pod can only copy the name."""
        if not _DAEMONS.fullmatch(process.comm):
            return False
        cgroups = read_cgroup(self.proc, process.pid)
        return cgroups is not None and (self._match_pods or not _POD_CGROUP.search(cgroups))

    def ignore_reason(self, pid: int) -> str | None:
        """Return why the process is not the owner's, or None if it is.

        A process that has already exited is ignored, because its origin can no longer be checked.
        """
        stat = read_stat(self.proc, pid)
        cgroups = read_cgroup(self.proc, pid)
        process = read_process(self.proc, pid)
        if stat is None or cgroups is None or process is None or not stat.alive:
            return "it has exited"
        if stat.is_kernel_thread:
            return "it is a kernel thread"
        if self.is_own_process(pid):
            return "it is the agent"
        if not self._match_pods and _POD_CGROUP.search(cgroups):
            return "it runs in a pod"
        if _DAEMONS.fullmatch(stat.comm) or _SHIMS.fullmatch(stat.comm) or _POD_VOLUME_PATH in process.cmdline:
            return "it is a Kubernetes component"
        return self._ancestor_ignore_reason(stat.parent)

    def visibility_problem(self) -> str | None:
        """Return why the agent cannot see the host's processes, or None if it can."""
        if os.getpid() == 1:
            return "it runs in its own PID namespace (set hostPID: true on the pod)"
        init_process = read_process(self.proc, 1)
        cgroups = read_cgroup(self.proc, 1)
        if init_process is None or cgroups is None:
            return "/proc is mounted with hidepid, which hides other users' processes (run the agent as root)"
        if not self._match_pods and _POD_CGROUP.search(cgroups):
            return "it sees only the processes of a pod (set hostPID: true on the pod)"
        return None

    def _ancestor_ignore_reason(self, pid: int) -> str | None:
        """Return why the descendants of `pid` belong to the cluster, or None if they are the owner's.

        The nearest daemon or shim decides. The walk stops at a shim, because the container runtime above it also runs
        the owner's containers.
        """
        for _ in range(_MAX_ANCESTORS):
            stat = read_stat(self.proc, pid) if pid > 1 else None
            if stat is None:
                return None
            if _DAEMONS.fullmatch(stat.comm):
                return f"{stat.comm.decode(errors='replace')} started it"
            if _SHIMS.fullmatch(stat.comm):
                shim = read_process(self.proc, pid)
                counts_as_owners = self._match_pods or shim is None or not _POD_SHIM_ARGS.search(shim.cmdline)
                return None if counts_as_owners else "the container runtime started it for a pod"
            pid = stat.parent
        return None
