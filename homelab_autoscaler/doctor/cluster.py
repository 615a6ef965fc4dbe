"""Checks the installation: CRDs, the operator, the validating webhook, certificates and clocks."""

import base64
import binascii
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.crd import definitions
from homelab_api.meta import join_first
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.connections.conditions import WATCHER_DISABLED
from homelab_autoscaler.doctor.finding import DoctorCheck, Finding
from homelab_autoscaler.doctor.migration import must_move
from homelab_autoscaler.doctor.state import INVALID_TEST_FIELD
from homelab_autoscaler.install.policies import default_policies
from homelab_autoscaler.install.policies.agent import agent_policies
from homelab_autoscaler.install.policies.apps import apps_policy
from homelab_autoscaler.install.policies.slots import SLOT_POLICY_NAME
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_policies
from homelab_autoscaler.install.policies.watcher import watcher_policy
from homelab_autoscaler.install.roles import InstallNamespaces
from homelab_autoscaler.lifecycle.jobs.command import uses_wake_on_lan
from homelab_autoscaler.notifications.certificate_expiry import EXPIRY_WARNING
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.views.operator import MAX_CLOCK_SKEW, have_expired, is_lease_held
from homelab_autoscaler.views.snapshot import is_unreconciled

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.doctor.state import CrdWithSchemas, DoctorState

_UPGRADE_FIX: Final = (
    "Install or upgrade the Helm chart to the version of this command, with crds.enabled=true. Without Helm, run "
    "`homelab-autoscaler manifests crds | kubectl apply --server-side -f -`."
)
_CHECK_PODS_FIX: Final = (
    "Run `kubectl get pods -A -l app.kubernetes.io/name=homelab-autoscaler` and read the pod's logs."
)
_MAX_SKEW_SECONDS: Final = MAX_CLOCK_SKEW.total_seconds()
_MAX_LISTED_FIELDS: Final = 3


def check_crds(state: DoctorState) -> Iterator[Finding]:
    """Check that all CRDs are installed and contain every field of this version."""
    check = DoctorCheck.CRDS
    if state.crds is None:
        yield check.skipped("You do not have permission to list CustomResourceDefinitions.")
        return
    problems = []
    for expected in definitions():
        name = expected["metadata"]["name"]
        if problem := _crd_problem(expected, state.crds.get(name)):
            problems.append(check.failed(problem, name, fix=_UPGRADE_FIX))
    yield from problems or [check.passed("All CRDs are installed and up to date.")]


def _crd_problem(expected: JsonObject, installed: CrdWithSchemas | None) -> str | None:
    """Return what is wrong with an installed CRD, or None if it has all expected fields."""
    if installed is None:
        return "The CRD is not installed."
    version = next(entry for entry in expected["spec"]["versions"] if entry["storage"])
    installed_schema = next((entry.schema_ for entry in installed.spec.versions if entry.name == version["name"]), None)
    missing = sorted(_field_paths(version["schema"]) - _field_paths(installed_schema or {}))
    if not missing:
        return None
    return f"The installed CRD is out of date. It lacks {join_first(missing, _MAX_LISTED_FIELDS)}."


def _field_paths(schema: JsonObject, path: str = "") -> set[str]:
    """Return the paths of all fields in a schema, for example `spec.volumes[].name`."""
    root = schema.get("openAPIV3Schema", schema)  # Only the top level has this wrapper.
    paths: set[str] = set()
    for name, field_schema in (root.get("properties") or {}).items():
        field_path = f"{path}.{name}".lstrip(".")
        paths |= {field_path, *_field_paths(field_schema, field_path)}
    items = root.get("items")
    if isinstance(items, dict):
        paths |= _field_paths(items, f"{path}[]")
    return paths


def check_operator(state: DoctorState) -> Iterator[Finding]:
    """Check that the operator holds the leader Lease and has reconciled all slots."""
    check = DoctorCheck.OPERATOR
    unreconciled = [slot for slot in state.slots if is_unreconciled(slot)]
    if ignored := [state.name_of(slot) for slot in unreconciled if not must_move(state, slot)]:
        yield check.failed(
            f"The operator has not reconciled {', '.join(ignored)}.",
            fix="Check that it is running and watches their namespace (Helm value pools.namespace or "
            "allNamespaces.enabled).",
        )
    if state.leader_leases is None:
        yield check.skipped("You do not have permission to list Leases. Try --operator-namespace.")
    elif leader := next((lease for lease in state.leader_leases if is_lease_held(lease, state.at)), None):
        yield check.passed(sanitize_message(f"The operator is running (leader: {leader.spec.holder_identity})."))
    elif state.leader_leases:
        yield check.failed("The operator is not running. Its leader Lease has expired.", fix=_CHECK_PODS_FIX)
    elif len(unreconciled) < len(state.slots):  # An operator has run, but its Lease was not found.
        yield check.warning("The operator has no leader Lease, so it may not be running.", fix=_CHECK_PODS_FIX)
    else:
        yield check.failed("No running operator was found.", fix=f"Install the Helm chart. {_CHECK_PODS_FIX}")


def is_operator_down(state: DoctorState) -> bool:
    """Return whether the operator's leader Lease has expired, so that waiting for a probe is pointless."""
    return have_expired(state.leader_leases or (), state.at)


def check_webhook(state: DoctorState) -> Iterator[Finding]:
    """Check that the validating webhook rejected the invalid slot that `read_doctor_state` sent as a dry run."""
    check = DoctorCheck.WEBHOOK
    for namespace, error in state.webhook_errors.items():
        if error is None:
            yield check.failed(
                f"The validating webhook is not active in namespace {namespace}.",
                fix="Install the Helm chart, and include this namespace with pools.namespace or allNamespaces.enabled. "
                "Cluster API machines need clusterAPI.enabled. "
                "With Kustomize, apply config/default. If you set webhookClientAuth.enabled or "
                "networkPolicy.webhookIngress, check the API server's client certificate and address.",
            )
        elif isinstance(error, ForbiddenError) and any(cause.field == INVALID_TEST_FIELD for cause in error.causes()):
            yield check.passed(f"The validating webhook is active in namespace {namespace}.")
        elif error.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            yield check.failed(
                f"The API server cannot call the webhook, so slots cannot be created or changed: {error.message}",
                fix=f"{_CHECK_PODS_FIX} If the pod is ready, check NetworkPolicies (Helm value networkPolicy.enabled).",
            )
        else:
            yield check.skipped(f"The test request did not reach the webhook: {error.message}")


def check_admission_policy(state: DoctorState) -> Iterator[Finding]:
    """Check that all admission policies exist, and that one rejected the dry run of `read_doctor_state`."""
    check = DoctorCheck.ADMISSION_POLICY
    fix = "Install or upgrade the Helm chart. With Kustomize, apply your overlay again."
    if missing := _missing_policies(state):
        yield check.warning(f"These admission policies are not active: {', '.join(missing)}.", fix=fix)
        return
    for namespace, error in state.policy_errors.items():
        if error is None or any(cause.field == INVALID_TEST_FIELD for cause in error.causes()):
            yield check.warning(
                f"The admission policy {SLOT_POLICY_NAME} is not active in namespace {namespace}, so a user who can "
                "edit slots can forge the operator's annotations.",
                fix=fix,
            )
        elif SLOT_POLICY_NAME in error.message:
            yield check.passed(f"Only the operator can write its slot annotations in namespace {namespace}.")
        else:
            yield check.skipped(f"The test request did not reach the admission policy: {error.message}")


def _missing_policies(state: DoctorState) -> list[str]:
    """Return the default policies, and those of the features in use, that are known not to deny requests."""
    if state.enforced_policies is None:
        return []
    watched = (find_condition(slot.status.conditions, SlotCondition.WAKE_ON_CONNECTION_READY) for slot in state.slots)
    expected = [
        *default_policies(InstallNamespaces()),
        *(wake_on_lan_policies(InstallNamespaces()) if any(map(uses_wake_on_lan, state.slots)) else ()),
        *(agent_policies() if state.agent_pods else ()),
        *([apps_policy(InstallNamespaces())] if state.has_following_apps else ()),
        *([watcher_policy()] if any(found and found.reason != WATCHER_DISABLED.reason for found in watched) else ()),
    ]
    expected_names = [*(policy.name for policy in expected), *state.action_accounts]
    return [name for name in expected_names if name not in state.enforced_policies]


def check_certificates(state: DoctorState) -> Iterator[Finding]:
    """Check that the webhook's CA certificate exists and does not expire soon."""
    check = DoctorCheck.CERTIFICATES
    if state.webhook is None:
        yield check.skipped("The webhook configuration does not exist, or you do not have permission to read it.")
        return
    bundles = [webhook.get("clientConfig", {}).get("caBundle", "") for webhook in state.webhook.webhooks]
    expiry = min((expiry for expiry in map(_earliest_expiry, bundles) if expiry is not None), default=None)
    fix = f"The operator renews it, or cert-manager if the Helm value certManager.enabled is true. {_CHECK_PODS_FIX}"
    if expiry is None:
        yield check.failed("The webhook configuration has no CA certificate.", fix=fix)
    elif expiry <= state.at:
        yield check.failed(f"The webhook's CA certificate expired on {expiry:%Y-%m-%d}.", fix=fix)
    elif expiry <= state.at + EXPIRY_WARNING:
        yield check.warning(f"The webhook's CA certificate expires on {expiry:%Y-%m-%d}.", fix=fix)
    else:
        yield check.passed(f"The webhook's CA certificate is valid until {expiry:%Y-%m-%d}.")


def _earliest_expiry(bundle: str) -> datetime | None:
    """Return the earliest expiry in a base64-encoded PEM bundle, or None if it has no valid certificate."""
    from cryptography import x509  # noqa: PLC0415 - uses 10 MiB of memory, and only this check needs it

    try:
        return min(entry.not_valid_after_utc for entry in x509.load_pem_x509_certificates(base64.b64decode(bundle)))
    except ValueError, binascii.Error:
        return None


def check_clocks(state: DoctorState) -> Iterator[Finding]:
    """Check this computer and the nodes for clock skew. Deadlines are based on the API server's clock.

    A node's clock is read from its kubelet Lease. Only a clock that is ahead can be detected, because an old renewal
    time may also mean that the machine is off.
    """
    check, fix = DoctorCheck.CLOCKS, "Synchronize the clock with NTP."
    problems = []
    if abs(state.local_clock_skew) > _MAX_SKEW_SECONDS:
        direction = "ahead of" if state.local_clock_skew > 0 else "behind"
        message = f"The clock of this computer is {abs(state.local_clock_skew):.0f}s {direction} the API server."
        problems.append(check.warning(message, fix=fix))
    for name, lease in sorted((state.kubelet_leases or {}).items()):
        renewed = lease.spec.renew_time
        ahead = (renewed - state.at).total_seconds() if renewed else 0.0
        if ahead > _MAX_SKEW_SECONDS:
            problems.append(
                check.warning(f"The clock is {ahead:.0f}s ahead of the API server.", f"node/{name}", fix=fix)
            )
    yield from problems
    if not state.kubelet_leases:
        yield check.skipped("Node clocks were not checked, because no Lease could be read in kube-node-lease.")
    elif not problems:
        yield check.passed("No clock is ahead of the API server.")
