"""The admission policy that keeps the author of a ScheduledMachine from using a kubeconfig that they cannot read."""

from typing import TYPE_CHECKING

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.install.policies.builder import Policy, is_operator, is_unchanged, require, resource_rule
from homelab_autoscaler.install.roles import MANAGER

if TYPE_CHECKING:
    from homelab_autoscaler.install.roles import InstallNamespaces


def kubeconfigs_policy(install: InstallNamespaces) -> Policy:
    """Return the policy for the fields that select a kubeconfig Secret. It must match `kubeconfig_ref`."""
    schedules = ScheduledMachine.resource

    def recorded_secret(obj: str) -> str:
        is_set = f"{obj} != null && has({obj}.status) && has({obj}.status.workloadCluster)"
        return f"({is_set} ? {obj}.status.workloadCluster.secretName : '')"

    def require_access(secret: str, unless: str, fields: str) -> dict[str, object]:
        secrets = "authorizer.group('').resource('secrets').namespace(request.namespace)"
        fix = f'so you cannot set {fields}. Ask an administrator for the RBAC verb "get" on that Secret'
        return {
            **require(
                f"{secret} == '' || {unless} || {secrets}.name({secret}).check('get').allowed()",
                f"you are not allowed to read the kubeconfig Secret, {fix}",
            ),
            "messageExpression": f"'you are not allowed to read the Secret \"' + {secret} + '\", {fix}'",
        }

    return Policy(
        name=f"{MANAGER}-kubeconfigs",
        rules=[resource_rule(schedules.group, schedules.plural, f"{schedules.plural}/status")],
        conditions={"not-the-manager": f"!({is_operator(install)})"},
        variables={
            "selected": "has(object.spec.kubeconfigSecretRef) ? object.spec.kubeconfigSecretRef.name"
            " : has(object.spec.clusterName) ? object.spec.clusterName + '-kubeconfig' : ''",
            "recorded": recorded_secret("object"),
        },
        validations=[
            require_access(
                "variables.selected",
                f"oldObject != null && {is_unchanged('spec.kubeconfigSecretRef')}"
                f" && {is_unchanged('spec.clusterName')}",
                "spec.kubeconfigSecretRef or spec.clusterName",
            ),
            require_access(
                "variables.recorded", f"variables.recorded == {recorded_secret('oldObject')}", "status.workloadCluster"
            ),
        ],
    )
