"""The first boot of `make e2e-vm`. Shell scripts replace QEMU and SSH."""

import importlib.util
import os
from pathlib import Path

import pytest

SCRIPTS = {
    "power": """case $1:$KVM in
        start:0) echo emulated >>boots; echo $EMULATED >state;;
        start:*) echo kvm >>boots; echo $WITH_KVM >state;;
        state:*) cat state;;
    esac""",
    # It hangs on a stopped guest, and a running guest rejects the first attempt.
    "ssh": "grep -q running state || exec sleep 600; ! mkdir tried 2>/dev/null && touch connected",
}


@pytest.fixture
def power_on(tmp_path, monkeypatch):
    spec = importlib.util.spec_from_file_location("guest", Path(__file__).parents[3] / "hack/kind/guest.py")
    guest = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(guest)
    guest.POWER, guest.SSH, guest.POLL_SECONDS = "./power", "./ssh", 0.01
    monkeypatch.chdir(tmp_path)
    for name, script in SCRIPTS.items():
        Path(name).write_text(f"#!/bin/sh\n{script}\n")
        Path(name).chmod(0o755)

    def start(with_kvm, emulated):
        for name, value in {"KVM": "", "WITH_KVM": with_kvm, "EMULATED": emulated}.items():
            monkeypatch.setenv(name, value)
        guest.power_on(Path("console.log"))

    return start


@pytest.mark.parametrize(
    ("state", "boots", "switch"), [("running", ["kvm"], ""), ("internal-error", ["kvm", "emulated"], "0")]
)
def test_guest_is_emulated_only_after_kvm_has_failed(power_on, capsys, state, boots, switch):
    power_on(state, "running")

    assert Path("connected").exists()
    assert (Path("boots").read_text().split(), os.environ["KVM"]) == (boots, switch)
    assert ("KVM=0" in capsys.readouterr().err) == ("emulated" in boots)


@pytest.mark.parametrize("state", ["internal-error", "unpowered"])
def test_run_fails_when_the_emulated_guest_stops_too(power_on, state):
    with pytest.raises(SystemExit, match=rf"did not boot \({state}\): see console.log"):
        power_on("internal-error", state)
