"""Whose a process is: real ones below a kubelet and a shim, and the control groups that runtimes make."""

import os
import subprocess
from pathlib import Path

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter

POD = "pod3f2a9c1e-77aa-4f0b-9a51-0d2c6f1be001"
HIERARCHIES = [Path("/sys/fs/cgroup"), *(Path("/sys/fs/cgroup") / name for name in ("pids", "freezer", "devices"))]


@pytest.fixture
def below(tmp_path, started, eventually):
    """Starts `hl-game` below processes of those names; gives its pid."""

    def start(*names, arguments=""):
        command = f"{tmp_path}/hl-game 600 & echo $!; wait"
        (tmp_path / "hl-game").symlink_to("/bin/sleep")
        for number, name in enumerate(reversed(names)):
            script = tmp_path / f"{number}.sh"
            script.write_text(command)
            (tmp_path / name).symlink_to("/bin/sh")
            command = f"{tmp_path}/{name} {script} {arguments} & wait"
        top = started("/bin/sh", "-c", command, stdout=subprocess.PIPE, text=True, start_new_session=True)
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


def test_what_the_kubelet_starts_belongs_to_the_cluster(below):
    assert ProcessFilter().ignore_reason(below("kubelet")) == "kubelet started it"


def test_so_does_what_its_helpers_start(below):
    assert ProcessFilter().ignore_reason(below("k3s-agent", "mount")) == "k3s-agent started it"


def test_a_container_of_the_owner_counts(below):
    assert ProcessFilter().ignore_reason(below("containerd", "containerd-shim-runc-v2")) is None


def test_what_a_pods_shim_starts_does_not(below):
    pid = below("containerd-shim-runc-v2", arguments="-namespace k8s.io")
    assert ProcessFilter().ignore_reason(pid) == "the container runtime started it for a pod"


def test_an_argument_that_the_kubelet_has_itself_is_left_out(below, watched, eventually):
    pid = below("kubelet", arguments="--hl-root=/var")
    with watched(AgentConfig((b"hl-none",), (b"--hl-root",), 0.02)) as seen:
        eventually(lambda: ("--hl-root", "kubelet") in seen.left_out)
    assert pid not in dict(seen.found)


class Tree:
    """Processes as files, for what no test can make for real everywhere."""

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
    def belonging(self):
        return ProcessFilter(str(self.root))


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


@pytest.fixture
def put_into_a_pod(tree):
    """Moves a process into a control group as a kubelet makes them; gives the /proc that shows it there.

    Where control groups are read-only, that is a copy of the process with another group.
    """
    made = []

    def put(pid):
        for hierarchy in HIERARCHIES:
            group = hierarchy / f"kubepods-hl-{os.getpid()}"
            if not (hierarchy / "cgroup.procs").exists():
                continue
            try:
                group.mkdir()
                made.append(group)
                (group / "cgroup.procs").write_text(str(pid))
            except OSError:
                continue
            return "/proc"
        tree.add(pid, groups="0::/kubepods.slice/x\n")
        return str(tree.root)

    yield put
    for group in made:
        for pid in (group / "cgroup.procs").read_text().split():
            (group.parent / "cgroup.procs").write_text(pid)
        group.rmdir()


def test_a_process_in_a_pods_control_group_takes_no_machine(started, put_into_a_pod):
    game = started("/bin/sleep", "600")
    assert ProcessFilter().ignore_reason(game.pid) is None
    proc = put_into_a_pod(game.pid)
    assert ProcessFilter(proc).ignore_reason(game.pid) == "it runs in a pod"
    assert ProcessFilter(proc, match_pods=True).ignore_reason(game.pid) is None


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
def test_pods_are_known_by_the_groups_of_every_driver(tree, groups):
    assert tree.belonging.ignore_reason(tree.add(70, groups=groups)) == "it runs in a pod"


@pytest.mark.parametrize(
    "groups",
    [
        "0::/user.slice/user-1000.slice/user@1000.service/app.slice/app-steam-1.scope\n",
        "0::/../../../../user.slice/user-1000.slice/session-2.scope\n",
        "0::/system.slice/docker-0123456789abcdef.scope\n",
        "0::/machine.slice/libpod-0123456789abcdef.scope\n",
    ],
)
def test_groups_of_people_are_not_taken_for_pods(tree, groups):
    assert tree.belonging.ignore_reason(tree.add(70, groups=groups)) is None


def test_the_mount_of_a_pods_volume_belongs_to_the_cluster_wherever_it_hangs(tree):
    line = f"fuse\0/var/lib/kubelet/{POD.replace('pod', 'pods/', 1)}/volumes/hl-game"
    assert tree.belonging.ignore_reason(tree.add(70, "fuse", line=line)) == "it belongs to the cluster"


def test_a_process_that_is_gone_is_nobodys(tree):
    assert tree.belonging.ignore_reason(70) == "it is over"


def test_a_thread_of_the_kernel_is_nobodys():
    two = Path("/proc/2/comm")
    if two.exists() and two.read_text() == "kthreadd\n":  # in another pid namespace there is none
        assert ProcessFilter().ignore_reason(2) == "it is a thread of the kernel"
    assert ProcessFilter().ignore_reason(os.getpid()) == "it is the agent"
