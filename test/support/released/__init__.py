"""What released versions stored outside the custom resources. Their own code wrote these files, so never edit them.

`setup.txt` is the script from `init`, `retained.json` has the bridge's MQTT messages, and `stored.json` has the rest.
"""

import json
from pathlib import Path

VERSIONS = ("0.4.0", "0.5.0")


def _read(version, name):
    return (Path(__file__).parent / version / name).read_text()


def setup_script(version, shutdown_key, check_key):
    """Return the script for the users autoscaler and homelab-check, with two public Ed25519 keys."""
    script = _read(version, "setup.txt")
    return script.replace("SHUTDOWN_KEY", shutdown_key.split()[1]).replace("CHECK_KEY", check_key.split()[1])


def retained_messages(version, namespace="lab", machine="nas"):
    """Return the payloads by topic, for one machine with an owner in the pool `pool` of the cluster `home`."""
    text = _read(version, "retained.json").replace("_lab_", f"_{namespace}_")
    return json.loads(
        text.replace("_nas", f"_{machine}").replace('"nas"', f'"{machine}"').replace(".nas_", f".{machine}_")
    )


def stored(version):
    return json.loads(_read(version, "stored.json"))
