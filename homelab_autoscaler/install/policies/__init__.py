"""All ValidatingAdmissionPolicies. They enforce what RBAC cannot express, also while the operator is down.

`default_policies` lists the policies of every installation. The generated manifests and `doctor` use that list.
Optional components add their own policies. See docs/security/threat-model.md.
"""

from typing import TYPE_CHECKING

from homelab_autoscaler.install.policies.nodes import kubelet_nodes_policy, mirror_pods_policy, reserved_keys_policy
from homelab_autoscaler.install.policies.operator import fields_policy, names_policy
from homelab_autoscaler.install.policies.operator_jobs import jobs_policy
from homelab_autoscaler.install.policies.operator_nodes import nodes_policy
from homelab_autoscaler.install.policies.saved import saved_settings_policy, unsaved_settings_policy
from homelab_autoscaler.install.policies.slots import operator_namespace_policy, slot_annotations_policy
from homelab_autoscaler.install.policies.users import user_policies
from homelab_autoscaler.install.policies.wake_on_lan import pool_pod_policies

if TYPE_CHECKING:
    from homelab_autoscaler.install.policies.builder import Policy
    from homelab_autoscaler.install.roles import InstallNamespaces


def default_policies(install: InstallNamespaces) -> list[Policy]:
    """Return the policies that every installation has."""
    return [
        fields_policy(install),
        names_policy(install),
        jobs_policy(install),
        nodes_policy(install),
        slot_annotations_policy(install),
        operator_namespace_policy(install),
        saved_settings_policy(install),
        unsaved_settings_policy(),
        reserved_keys_policy(),
        kubelet_nodes_policy(),
        mirror_pods_policy(install),
        *user_policies(install),
        *pool_pod_policies(),
    ]
