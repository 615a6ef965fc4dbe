"""Tests for the filter that keeps pods and cluster processes from triggering a reclaim."""

import os
import subprocess
from pathlib import Path

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter

POD = "pod3f2a9c1e-77aa-4f0b-9a51-0d2c6f1be001"
CGROUP_HIERARCHIES = [
    Path("/sys/fs/cgroup"),
    *(Path("/sys/fs/cgroup") / name for name in ("pids", "freezer", "devices")),
]


@pytest.fixture
def start_under(tmp_path, start_process, eventually):
    """Return a function that starts `hl-game` under ancestors with the given names and returns its PID."""

    def start(*names, arguments=""):
        command = f"{tmp_path}/hl-game 600 & echo $!; wait"
        (tmp_path / "hl-game").symlink_to("/bin/sleep")
        for number, name in enumerate(reversed(names)):
            script = tmp_path / f"{number}.sh"
            script.write_text(command)
            (tmp_path / name).symlink_to("/bin/sh")
            command = f"{tmp_path}/{name} {script} {arguments} & wait"
        top = start_process("/bin/sh", "-c", command, stdout=subprocess.PIPE, text=True, start_new_session=True)
        pid = int(top.stdout.readline())
        eventually(lambda: Path(f"/proc/{pid}/comm").read_text() == "hl-game\n")
        pids.append(pid)
        groups.append(top.pid)
        top.stdout.close()
        return pid

    pids, groups = [], []
    yield start
    for group in groups:
        os.killpg(group, 9)


def test_child_of_kubelet_is_ignored(start_under):
    assert ProcessFilter().ignore_reason(start_under("kubelet")) == "kubelet started it"


def test_indirect_descendant_of_k3s_agent_is_ignored(start_under):
    assert ProcessFilter().ignore_reason(start_under("k3s-agent", "mount")) == "k3s-agent started it"


def test_container_outside_kubernetes_is_not_ignored(start_under):
    assert ProcessFilter().ignore_reason(start_under("containerd", "containerd-shim-runc-v2")) is None


def test_child_of_pod_shim_is_ignored(start_under):
    pid = start_under("containerd-shim-runc-v2", arguments="-namespace k8s.io")
    assert ProcessFilter().ignore_reason(pid) == "the container runtime started it for a pod"


def test_pattern_that_matches_kubelet_arguments_is_dropped(start_under, watch_with_config, eventually):
    pid = start_under("kubelet", arguments="--hl-root=/var")
    with watch_with_config(AgentConfig((b"hl-none",), (b"--hl-root",), 0.02)) as running:
        eventually(lambda: ("--hl-root", "kubelet") in running.dropped_patterns)
    assert pid not in dict(running.matches)


class FakeProc:
    """A fake /proc directory, for cases that cannot be set up with real processes on every host."""

    def __init__(self, root):
        self.root = root

    def add(self, pid, comm="hl-game", *, parent=1, groups="0::/user.slice\n", line="hl-game"):
        folder = self.root / str(pid)
        folder.mkdir()
        (folder / "comm").write_text(f"{comm}\n")
        (folder / "cmdline").write_text(line)
        (folder / "cgroup").write_text(groups)
        (folder / "stat").write_text(f"{pid} ({comm}) S {parent} 1 1 0 -1 4194560 0 0\n")
        return pid

    @property
    def process_filter(self):
        return ProcessFilter(str(self.root))


@pytest.fixture
def fake_proc(tmp_path):
    return FakeProc(tmp_path)


@pytest.fixture
def move_to_pod_cgroup(fake_proc):
    """Return a function that moves a process into a pod cgroup and returns the /proc path to read it from.

    If cgroups are read-only, the function adds the process to a fake /proc instead.
    """
    created = []

    def put(pid):
        for hierarchy in CGROUP_HIERARCHIES:
            group = hierarchy / f"kubepods-hl-{os.getpid()}"
            if not (hierarchy / "cgroup.procs").exists():
                continue
            try:
                group.mkdir()
                created.append(group)
                (group / "cgroup.procs").write_text(str(pid))
            except OSError:
                continue
            return "/proc"
        fake_proc.add(pid, groups="0::/kubepods.slice/x\n")
        return str(fake_proc.root)

    yield put
    for group in created:
        for pid in (group / "cgroup.procs").read_text().split():
            (group.parent / "cgroup.procs").write_text(pid)
        group.rmdir()


def test_process_in_pod_cgroup_is_ignored_unless_match_pods_is_set(start_process, move_to_pod_cgroup):
    game = start_process("/bin/sleep", "600")
    assert ProcessFilter().ignore_reason(game.pid) is None
    proc = move_to_pod_cgroup(game.pid)
    assert ProcessFilter(proc).ignore_reason(game.pid) == "it runs in a pod"
    assert ProcessFilter(proc, match_pods=True).ignore_reason(game.pid) is None


def test_pod_process_named_kubelet_does_not_disable_a_pattern(fake_proc, watch_with_config, eventually):
    fake_proc.add(70, "kubelet", groups=f"0::/kubepods/{POD}\n", line="kubelet\0/opt/idea/")
    owners = fake_proc.add(71, "java", line="java\0/opt/idea/main.jar")
    options = {"process_filter": fake_proc.process_filter, "events": False}
    with watch_with_config(AgentConfig((), (b"/opt/idea/",), 0.02), **options) as running:
        eventually(lambda: running.matches or running.dropped_patterns)
    assert running.matches == [(owners, "/opt/idea/")]


@pytest.mark.parametrize(
    "groups",
    [
        f"12:pids:/kubepods/besteffort/{POD}/0123\n0::/\n",
        f"0::/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-{POD.replace('-', '_')}.slice/crio-01.scope\n",
        f"0::/../../{POD}/0123\n",
        f"0::/../../../burstable/{POD}/0123\n",
        "0::/../../kubepods-besteffort-pod1b4e28ba_2fa1_11d2_883f_0016d3cca427.slice/cri-containerd-0123.scope\n",
        "0::/system.slice/cri-containerd-0123.scope\n",
        f"0::/docker/0123/kubelet.slice/kubelet-kubepods.slice/{POD}\n",
        "0::/kubepods/pod1b4e28ba2fa111d2883f0016d3cca427/0123\n",
    ],
)
def test_pod_cgroups_are_recognized_for_every_cgroup_driver(fake_proc, groups):
    assert fake_proc.process_filter.ignore_reason(fake_proc.add(70, groups=groups)) == "it runs in a pod"


@pytest.mark.parametrize(
    "groups",
    [
        "0::/user.slice/user-1000.slice/user@1000.service/app.slice/app-steam-1.scope\n",
        "0::/../../../../user.slice/user-1000.slice/session-2.scope\n",
        "0::/system.slice/docker-0123456789abcdef.scope\n",
        "0::/machine.slice/libpod-0123456789abcdef.scope\n",
    ],
)
def test_user_and_container_cgroups_are_not_mistaken_for_pods(fake_proc, groups):
    assert fake_proc.process_filter.ignore_reason(fake_proc.add(70, groups=groups)) is None


def test_pod_volume_mount_helper_is_ignored_regardless_of_parent(fake_proc):
    line = f"fuse\0/var/lib/kubelet/{POD.replace('pod', 'pods/', 1)}/volumes/hl-game"
    assert (
        fake_proc.process_filter.ignore_reason(fake_proc.add(70, "fuse", line=line)) == "it is a Kubernetes component"
    )


def test_exited_process_is_ignored(fake_proc):
    assert fake_proc.process_filter.ignore_reason(70) == "it has exited"


def test_kernel_thread_and_agent_itself_are_ignored():
    pid_2_comm = Path("/proc/2/comm")
    if (
        pid_2_comm.exists() and pid_2_comm.read_text() == "kthreadd\n"
    ):  # Kernel threads are not visible in a nested PID namespace.
        assert ProcessFilter().ignore_reason(2) == "it is a kernel thread"
    assert ProcessFilter().ignore_reason(os.getpid()) == "it is the agent"
