"""Write the manager's roles, the agent's whole install and the policies for wake packets to config/.

The roles come from the inventory of the manager's calls; they go to config/rbac, config/pool and the components.

Usage: generate_rbac.py [--check]    --check writes nothing and fails when a committed file differs from the inventory
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import yaml

from homelab_autoscaler.install.agent import agent_account, agent_daemon_set, agent_policy
from homelab_autoscaler.install.roles import (
    Place,
    agent_roles,
    autoscaler_roles,
    cluster_api_roles,
    manager_roles,
    page_roles,
    pool_roles,
)
from homelab_autoscaler.install.wake import wake_policies

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

CONFIG = Path(__file__).resolve().parent.parent / "config"
HEADER = (
    "# Generated from the inventory in homelab_autoscaler/install/rights.py by hack/generate_rbac.py. Do not edit.\n"
    "# What each right is for stands there.\n"
)
AGENT_HEADER = (
    "# Generated from homelab_autoscaler/install/agent.py by hack/generate_rbac.py. Do not edit.\n"
    "# Why it is as it is stands there.\n"
)
AUTOSCALER_HEADER = AGENT_HEADER.replace("agent.py", "autoscaler.py")
WAKE_HEADER = AGENT_HEADER.replace("agent.py", "wake.py")


class _Dumper(yaml.SafeDumper):
    """Plain YAML without anchors: what is shared is written out where it stands."""

    def ignore_aliases(self, data: object) -> bool:  # noqa: ARG002 - signature of the base class
        return True


def rendered() -> dict[Path, str]:
    """File to text."""
    everywhere = Place(pools=None)
    files = {
        CONFIG / "rbac" / "role.yaml": manager_roles(Place()),
        CONFIG / "pool" / "role.yaml": pool_roles(Place()),
        CONFIG / "components" / "all-namespaces" / "role.yaml": pool_roles(everywhere),
        CONFIG / "components" / "cluster-api" / "role.yaml": cluster_api_roles(Place()),
        CONFIG / "components" / "page" / "role.yaml": page_roles(Place()),
        CONFIG / "agent" / "role.yaml": agent_roles(Place()),
    }
    agent = {
        CONFIG / "agent" / "account.yaml": agent_account(),
        CONFIG / "agent" / "policy.yaml": agent_policy(),
        CONFIG / "agent" / "daemon_set.yaml": [agent_daemon_set()],
    }
    wake = {CONFIG / "components" / "wake-on-lan" / "policy.yaml": wake_policies(Place())}
    autoscaler = {CONFIG / "components" / "cluster-autoscaler" / "role.yaml": autoscaler_roles(Place())}
    return (
        _texts(HEADER, files)
        | _texts(AUTOSCALER_HEADER, autoscaler)
        | _texts(AGENT_HEADER, agent)
        | _texts(WAKE_HEADER, wake)
    )


def _texts(header: str, files: dict[Path, list[JsonObject]]) -> dict[Path, str]:
    return {
        path: header + yaml.dump_all(objects, Dumper=_Dumper, sort_keys=False, width=110, explicit_start=True)
        for path, objects in files.items()
    }


def differing() -> list[str]:
    """Committed files that are missing or stale, from the top of the repository."""
    return sorted(
        str(path.relative_to(CONFIG.parent))
        for path, text in rendered().items()
        if not path.is_file() or path.read_text(encoding="utf-8") != text
    )


def main() -> int:
    """Write, or check."""
    stale = differing()
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"not as the inventory says: {', '.join(stale)}. Run {Path(__file__).name}.", file=sys.stderr)
        return bool(stale)
    for path, text in rendered().items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    print("\n".join(stale) or "nothing to do")
    return 0


if __name__ == "__main__":
    sys.exit(main())
