"""The policy that limits a ServiceAccount to the fields which the functions in `actions` write.

The web UI behind a forward-auth proxy and the Home Assistant bridge each have such a ServiceAccount. RBAC can only
grant every field. For example, the permission to freeze a pool would also allow changing its limits and hooks.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_api.v2alpha1 import ReclaimSource
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changed_keys,
    changes_only,
    changes_only_metadata,
    is_service_account,
    metadata_map,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.reclaim.auto_return import RECLAIM_ANNOTATIONS
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.install.roles import InstallNamespaces

_NEW_METADATA: Final = ("name", "namespace", "uid", "creationTimestamp", "generation", "managedFields")
"""The metadata of every new object. The API server sets all but the first two."""
_OLD_SPEC: Final = "variables.old.spec"
_NEW_SPEC: Final = "variables.new.spec"


def action_account_policy(account: str, install: InstallNamespaces, *, overrides_schedules: bool = False) -> Policy:
    """Return the policy for a ServiceAccount in the operator's namespace. The policy has the same name.

    Args:
        account: The name of the ServiceAccount.
        install: The namespaces of the installation.
        overrides_schedules: Also allow extending and skipping a window.
    """
    schedule_annotations = [fivespot.ANNOTATION_OVERRIDE] if overrides_schedules else []
    rules = {
        ("CREATE", "nodereclaims"): (_is_manual_reclaim(), "set only the slot and the reason of a reclaim"),
        ("UPDATE", "groups"): (
            _annotates(Freeze.annotation),
            f"change only the annotation {Freeze.annotation} of a pool",
        ),
        ("UPDATE", "nodes"): (
            _annotates(StoredRequests.annotation),
            f"change only the annotation {StoredRequests.annotation} of a slot",
        ),
        ("UPDATE", "scheduledmachines"): (
            _returns_or_annotates(schedule_annotations),
            "only enable a schedule that a reclaim disabled" + (", or override it" if overrides_schedules else ""),
        ),
    }
    return Policy(
        name=account,
        rules=[
            resource_rule(names.GROUP, "groups", "nodes", "nodereclaims"),
            resource_rule(fivespot.GROUP, "scheduledmachines"),
        ],
        conditions={"is-the-account": is_service_account(install.manager, account)},
        variables={
            "old": "dyn(oldObject)",
            "new": "dyn(object)",
            "before": metadata_map("oldObject", "annotations"),
            "after": metadata_map("object", "annotations"),
            "changed": changed_keys("variables.before", "variables.after"),
        },
        validations=[
            require(
                f"request.operation != '{operation}' || request.resource.resource != '{resource}' || ({expression})",
                f"the ServiceAccount {account} can {allowed}",
            )
            for (operation, resource), (expression, allowed) in rules.items()
        ],
    )


def _has_only(mapping: str, keys: Sequence[str]) -> str:
    return f"{mapping}.all(key, key in {list(keys)})"


def _is_manual_reclaim() -> str:
    node_uid = or_default(f"{_NEW_SPEC}.nodeUid", "''")  # The client sends an empty one.
    return (
        f"{_NEW_SPEC}.source == '{ReclaimSource.MANUAL}' && {node_uid} == '' && "
        f"{_has_only(_NEW_SPEC, ['slotRef', 'nodeUid', 'reason', 'source'])} && "
        f"{_has_only('variables.new.metadata', _NEW_METADATA)}"
    )


def _annotates(annotation: str) -> str:
    return (
        f"{changes_only_metadata('annotations')} && {_NEW_SPEC} == {_OLD_SPEC} && "
        f"{_has_only('variables.changed', [annotation])}"
    )


def _returns_or_annotates(annotations: Sequence[str]) -> str:
    enables = " && ".join(
        [
            f"'{fivespot.ANNOTATION_RECLAIM_DISABLED}' in variables.before",
            changes_only(_OLD_SPEC, _NEW_SPEC, ["enabled", "schedule"]),
            changes_only(f"{_OLD_SPEC}.schedule", f"{_NEW_SPEC}.schedule", ["enabled"]),
            *(f"(!variables.old.{field} || variables.new.{field})" for field in fivespot.EnabledField),
        ]
    )
    return (
        f"{changes_only_metadata('annotations')} && ({_NEW_SPEC} == {_OLD_SPEC} || {enables}) && "
        f"variables.changed.all(key, key in {list(annotations)} || "
        f"key in {list(RECLAIM_ANNOTATIONS)} && !(key in variables.after))"
    )
