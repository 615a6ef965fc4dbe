"""A variant of `InstalledCluster` that starts empty, so that a test can install the Helm chart."""

import json
import os
import sys

from homelab_autoscaler.install.roles import MANAGER
from installed.cluster import OPERATOR_NAMESPACE, PATH, ROOT, WEBHOOK, InstalledCluster

CHART = ROOT / "charts" / "homelab-autoscaler"
# Pods are local processes here and have no token, so this wrapper gets one for the pod's ServiceAccount.
# Output goes to a file, because a real API server cannot reach the simulated kubelets for logs.
_TOKEN_WRAPPER = """#!/bin/sh
set -e
cp {kubeconfig} "$HOME/kubeconfig"
export KUBECONFIG="$HOME/kubeconfig"
account=$(kubectl -n {own} get pod "$POD_NAME" -o 'jsonpath={{.spec.serviceAccountName}}')
token=$(kubectl -n {own} create token "$account")
kubectl config set-credentials pod --token="$token" >/dev/null
kubectl config set-context --current --user=pod >/dev/null
exec {python} -m homelab_autoscaler.cli "$@" >"$0.log" 2>&1
"""


class HelmCluster(InstalledCluster):
    """A cluster with nothing installed. Call `create_prerequisites` once Helm has created the namespaces."""

    def install(self) -> None:
        """Do nothing. The test installs the chart."""

    def values(self) -> dict:
        """Return Helm values that let the hook run locally and leave starting the operator to `manager`."""
        program = self._folder / "homelab-autoscaler"
        program.write_text(
            _TOKEN_WRAPPER.format(kubeconfig=self.kubeconfig, own=OPERATOR_NAMESPACE, python=sys.executable)
        )
        program.chmod(0o755)
        variables = {"PATH": f"{self._folder}{os.pathsep}{PATH}", "PYTHONPATH": os.pathsep.join(sys.path)}
        return {"replicaCount": 0, "extraEnv": [{"name": name, "value": value} for name, value in variables.items()]}

    def route_webhook_to_manager(self) -> None:
        """Point the webhook to the operator's port on localhost, because there is no service network."""
        self.kubectl("delete", "service", WEBHOOK, "-n", OPERATOR_NAMESPACE)
        self.shell(f"kubectl create service externalname {WEBHOOK} --external-name=localhost -n {OPERATOR_NAMESPACE}")
        configuration = json.loads(self.kubectl("get", "validatingwebhookconfiguration", MANAGER, "-o", "json").stdout)
        for webhook in configuration["webhooks"]:
            webhook["clientConfig"]["service"]["port"] = self.webhook_port
        self.kubectl("replace", "-f", "-", stdin=json.dumps(configuration))
