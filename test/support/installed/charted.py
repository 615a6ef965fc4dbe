"""The same world with nothing installed: that is left to Helm."""

from __future__ import annotations

import os
import sys

from installed.world import OWN, PATH, ROOT, InstalledWorld

CHART = ROOT / "charts" / "homelab-autoscaler"
# Pods are processes here, and get no token: this stands before the program, and fetches that of the pod's account.
# What it says goes to a file, since a real API server reaches no kubelet here.
_WITH_TOKEN = """#!/bin/sh
set -e
cp {kubeconfig} "$HOME/kubeconfig"
export KUBECONFIG="$HOME/kubeconfig"
account=$(kubectl -n {own} get pod "$POD_NAME" -o 'jsonpath={{.spec.serviceAccountName}}')
token=$(kubectl -n {own} create token "$account")
kubectl config set-credentials pod --token="$token" >/dev/null
kubectl config set-context --current --user=pod >/dev/null
exec {python} -m homelab_autoscaler.cli "$@" >"$0.log" 2>&1
"""


class ChartedWorld(InstalledWorld):
    """Call `furnish` once the namespaces are there."""

    def install(self) -> None:
        """Nothing."""

    def values(self) -> dict:
        """With these the hook runs here, and the manager is left to `manager`."""
        program = self._folder / "homelab-autoscaler"
        program.write_text(_WITH_TOKEN.format(kubeconfig=self.kubeconfig, own=OWN, python=sys.executable))
        program.chmod(0o755)
        variables = {"PATH": f"{self._folder}{os.pathsep}{PATH}", "PYTHONPATH": os.pathsep.join(sys.path)}
        return {"replicaCount": 0, "extraEnv": [{"name": name, "value": value} for name, value in variables.items()]}
