"""The machine of `make e2e-vm`: a QEMU guest in kind's network.

Nothing here cleans up. The guest runs in the namespaces of offline/run.sh, which have their own /run.
"""

import os
import shlex
import subprocess
import sys
import time
from pathlib import Path

FILES = Path(__file__).resolve().parent / "vm"
POWER = FILES / "power"
NAME, MAC, ADDRESS, SUBNET = "vm-1", "52:54:00:00:00:01", "10.89.0.200", "10.89.0.0/24"
STATE = Path("/run/guest")
SSH = f"ssh -F {STATE}/ssh_config"
TIMEOUT_SECONDS = 900
POLL_SECONDS = 2


def shell(script: str) -> None:
    """Print and run shell commands. Raises CalledProcessError."""
    subprocess.run(["bash", "-exo", "pipefail", "-c", script], check=True, stdin=subprocess.DEVNULL)


def create_network() -> None:
    """Create kind's network with the subnet that the guest's fixed address needs."""
    shell(f"podman network create --subnet={SUBNET} kind")


def create_image_disk(node_image: str, image: str) -> None:
    """Write a disk for containerd with `image`, pause and kube-proxy. Importing them in the guest takes minutes."""
    load = "containerd -l fatal & until ctr version; do sleep 1; done; import-images; ctr -n k8s.io images import -"
    shell(f"""
        mkdir -p {STATE}/containerd
        podman save {image} | podman run --rm --interactive --privileged --network=none --timeout={TIMEOUT_SECONDS} \
            --volume={STATE}/containerd:/var/lib/containerd --entrypoint=sh {node_image} -ec '{load}'
        mkfs.ext4 -q -d {STATE}/containerd {STATE}/images 4G
        rm -r {STATE}/containerd
    """)


def boot(directory: Path, console_log: Path) -> None:
    """Start a copy of the guest that is in `directory`, and wait for it. Raises CalledProcessError."""
    os.environ.update(GUEST=str(directory), GUEST_MAC=MAC)
    console_log.write_text("")
    (STATE / "console.log").symlink_to(console_log)
    (STATE / "ssh_config").write_text(
        f'HostName {ADDRESS}\nIdentityFile "{directory}/key"\nUserKnownHostsFile "{directory}/known_hosts"\n'
        "BatchMode yes\nConnectTimeout 60\nServerAliveInterval 30\nKexAlgorithms curve25519-sha256\n"
    )
    shell(f"""
        ip tuntap add guest mode tap
        ip link set guest up master "$(podman network inspect --format='{{{{.NetworkInterface}}}}' kind)"
        qemu-img create -q -f qcow2 -F raw -b "$GUEST/disk" {STATE}/disk
    """)
    power_on(console_log)


def power_on(console_log: Path) -> None:
    """Start QEMU and wait for SSH. Exit if the guest stops, unless emulation can replace KVM."""
    subprocess.run([POWER, "start"], check=True)
    state = wait_for_ssh()
    if state == "internal-error" and os.environ.get("KVM") != "0":
        print("e2e: KVM failed with internal-error, so QEMU now emulates the CPU. KVM=0 skips KVM.", file=sys.stderr)
        os.environ["KVM"] = "0"  # The power endpoint and the scenarios inherit this for later boots.
        power_on(console_log)
    elif state != "running":
        sys.exit(f"e2e: FAILED: the guest did not boot ({state}): see {console_log}")


def wait_for_ssh() -> str:
    """Return QEMU's state as soon as the guest accepts SSH or stops running, or "timeout"."""
    command, deadline = [*SSH.split(), "-nq", NAME, "true"], time.monotonic() + TIMEOUT_SECONDS
    probe = subprocess.Popen(command)  # It runs in the background, because a stopped guest can block it for a minute.
    try:
        while time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            state = subprocess.check_output([POWER, "state"], text=True).strip()
            if state != "running" or probe.poll() == 0:
                return state
            if probe.returncode:
                probe = subprocess.Popen(command)
        return "timeout"
    finally:
        probe.kill()
        probe.wait()


def join(control_plane: str, address: str) -> None:
    """Join the guest to the control plane at `address`. Raises CalledProcessError."""
    ethtool = shlex.quote(str(FILES.parent / "ethtool"))
    shell(f"""
        {SSH} {NAME} 'install /dev/stdin /usr/local/sbin/ethtool; mkdir -p /etc/kubernetes/manifests' <{ethtool}
        {SSH} {NAME} 'echo {address} {control_plane} >>/etc/hosts; systemctl start containerd'
        {SSH} {NAME} "$(podman exec {control_plane} kubeadm token create --print-join-command) && sync"
    """)
