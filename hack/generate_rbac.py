"""Generate the RBAC roles, the agent's manifests and the admission policies in config/.

The roles come from homelab_autoscaler/install/permissions.py.

Usage: generate_rbac.py [--check]

With --check, write nothing and fail if a committed file is out of date.
"""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import yaml

from homelab_autoscaler.install.agent import agent_daemon_set, agent_namespace_and_service_account
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT, HOME_ASSISTANT_OPT_IN_ROLES, WEB_ACCOUNT
from homelab_autoscaler.install.policies import default_policies
from homelab_autoscaler.install.policies.action_accounts import action_account_policy
from homelab_autoscaler.install.policies.agent import agent_policies
from homelab_autoscaler.install.policies.apps import apps_policy
from homelab_autoscaler.install.policies.builder import policy_manifests
from homelab_autoscaler.install.policies.kubeconfigs import kubeconfigs_policy
from homelab_autoscaler.install.policies.operator import cluster_api_policy
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_policies
from homelab_autoscaler.install.policies.watcher import watcher_policy
from homelab_autoscaler.install.roles import (
    InstallNamespaces,
    agent_roles,
    all_namespaces_roles,
    autoscaler_roles,
    cluster_api_roles,
    following_apps_roles,
    forward_auth_roles,
    home_assistant_pool_role,
    home_assistant_roles,
    kubeconfig_roles,
    manager_roles,
    pool_roles,
    watcher_roles,
    web_ui_roles,
    workload_cluster_roles,
)

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

CONFIG = Path(__file__).resolve().parent.parent / "config"
HEADER = (
    "# Generated from homelab_autoscaler/install/permissions.py by hack/generate_rbac.py. Do not edit.\n"
    "# That file gives the reason for each permission.\n"
)
AGENT_HEADER = (
    "# Generated from homelab_autoscaler/install/agent.py by hack/generate_rbac.py. Do not edit.\n"
    "# That file explains the design.\n"
)
AUTOSCALER_HEADER = AGENT_HEADER.replace("agent.py", "roles.py")
POLICY_HEADER = AGENT_HEADER.replace("agent.py", "policies").replace("That file", "That package")


class _NoAliasDumper(yaml.SafeDumper):
    """A YAML dumper that repeats shared values instead of using anchors."""

    def ignore_aliases(self, data: object) -> bool:  # noqa: ARG002 - signature of the base class
        return True


def rendered() -> dict[Path, str]:
    """Return the content of each generated file, by path."""
    files = {
        CONFIG / "rbac" / "role.yaml": manager_roles(InstallNamespaces()),
        CONFIG / "pool" / "role.yaml": pool_roles(InstallNamespaces()),
        CONFIG / "components" / "all-namespaces" / "role.yaml": all_namespaces_roles(InstallNamespaces()),
        CONFIG / "components" / "cluster-api" / "role.yaml": cluster_api_roles(InstallNamespaces()),
        CONFIG / "components" / "following-apps" / "role.yaml": following_apps_roles(InstallNamespaces()),
        CONFIG / "components" / "home-assistant" / "role.yaml": home_assistant_roles(InstallNamespaces()),
        **{
            CONFIG / "components" / f"home-assistant-{role}" / "role.yaml": home_assistant_pool_role(
                role, InstallNamespaces()
            )
            for role in HOME_ASSISTANT_OPT_IN_ROLES
        },
        CONFIG / "components" / "wake-on-connection" / "role.yaml": watcher_roles(InstallNamespaces()),
        CONFIG / "components" / "web-ui" / "role.yaml": web_ui_roles(InstallNamespaces()),
        CONFIG / "components" / "web-ui-forward-auth" / "role.yaml": forward_auth_roles(InstallNamespaces()),
        CONFIG / "components" / "workload-clusters" / "role.yaml": kubeconfig_roles(InstallNamespaces()),
        CONFIG / "workload-cluster" / "role.yaml": workload_cluster_roles(),
        CONFIG / "agent" / "role.yaml": agent_roles(InstallNamespaces()),
    }
    agent = {
        CONFIG / "agent" / "account.yaml": agent_namespace_and_service_account(),
        CONFIG / "agent" / "daemon_set.yaml": [agent_daemon_set()],
    }
    policies = {
        CONFIG / "rbac" / "policies.yaml": default_policies(InstallNamespaces()),
        CONFIG / "components" / "cluster-api" / "policy.yaml": [cluster_api_policy(InstallNamespaces())],
        CONFIG / "components" / "following-apps" / "policy.yaml": [apps_policy(InstallNamespaces())],
        CONFIG / "components" / "workload-clusters" / "policy.yaml": [kubeconfigs_policy(InstallNamespaces())],
        CONFIG / "components" / "web-ui-forward-auth" / "policy.yaml": [
            action_account_policy(WEB_ACCOUNT, InstallNamespaces(), overrides_schedules=True)
        ],
        CONFIG / "components" / "home-assistant" / "policy.yaml": [
            action_account_policy(HOME_ASSISTANT_ACCOUNT, InstallNamespaces())
        ],
        CONFIG / "agent" / "policy.yaml": agent_policies(),
        CONFIG / "components" / "wake-on-connection" / "policy.yaml": [watcher_policy()],
        CONFIG / "components" / "wake-on-lan" / "policy.yaml": wake_on_lan_policies(InstallNamespaces()),
    }
    autoscaler = {CONFIG / "components" / "cluster-autoscaler" / "role.yaml": autoscaler_roles(InstallNamespaces())}
    return (
        _dump_files(HEADER, files)
        | _dump_files(AUTOSCALER_HEADER, autoscaler)
        | _dump_files(AGENT_HEADER, agent)
        | _dump_files(POLICY_HEADER, {path: policy_manifests(listed) for path, listed in policies.items()})
    )


def _dump_files(header: str, files: dict[Path, list[JsonObject]]) -> dict[Path, str]:
    return {
        path: header + yaml.dump_all(objects, Dumper=_NoAliasDumper, sort_keys=False, width=110, explicit_start=True)
        for path, objects in files.items()
    }


def differing() -> list[str]:
    """Return the files that are missing or out of date, relative to the repository root."""
    return sorted(
        str(path.relative_to(CONFIG.parent))
        for path, text in rendered().items()
        if not path.is_file() or path.read_text(encoding="utf-8") != text
    )


def main() -> int:
    """Write the manifests, or compare them with --check. Return the exit code."""
    stale = differing()
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"Out of date: {', '.join(stale)}. Run {Path(__file__).name}.", file=sys.stderr)
        return bool(stale)
    for path, text in rendered().items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    print("\n".join(stale) or "nothing to do")
    return 0


if __name__ == "__main__":
    sys.exit(main())
