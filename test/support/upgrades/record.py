"""`python -m upgrades.record FORMAT` writes the objects that a release stores to test/upgrade/stored/."""

import argparse
import json
import re
import socket
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from installed.cluster import MANAGER_POD, ROOT

from homelab_api import names
from homelab_api.meta import format_time
from upgrades.cluster import UpgradeCluster
from upgrades.lab import Lab
from upgrades.releases import COMMITS, CURRENT_FORMAT
from upgrades.run import States

_OWN_KINDS: Final = ("groups", "nodes", "nodeclaims", "nodereclaims")
_KINDS: Final = ",".join((*(f"{kind}.{names.GROUP}" for kind in _OWN_KINDS), "scheduledmachines", "nodes", "jobs"))


def record(number: int, folder: Path) -> None:
    with UpgradeCluster(folder, number) as cluster:
        States(Lab(cluster)).create()
        items = ",\n".join(json.dumps(item, separators=(",", ":")) for item in cluster.objects(_KINDS))
        text = f'{{"capturedAt":"{format_time(datetime.now(UTC))}","items":[\n{items}\n]}}\n'
    # In a cluster, the host name in the operator's identity is that of its pod.
    text = re.sub(rf"{re.escape(socket.gethostname())}(?=_[0-9a-f]{{8}}-)", MANAGER_POD, text)
    (ROOT / f"test/upgrade/stored/format-{number}.json").write_text(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("format", type=int, choices=(*COMMITS, CURRENT_FORMAT), help="the last is the working tree")
    number = parser.parse_args().format
    with tempfile.TemporaryDirectory() as folder:
        record(number, Path(folder))


if __name__ == "__main__":
    main()
