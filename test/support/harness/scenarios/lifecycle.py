"""The `Scenario` class and the basic scenarios for one machine: startup, shutdown, cancellation and failures.

Each scenario must have a single outcome regardless of the operator's timing. If it depends on how far a startup has
progressed, it pauses the machine there, for example with a readiness taint that it removes later.

A claim is "committed" while it has the operator's finalizer, because its machine may have been powered on.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.core import CoreNode, CSINode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.pool import PoolClient

READINESS_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}


@dataclass(frozen=True)
class Scenario:
    """A sequence of actions on one machine, with the configuration that it needs.

    Attributes:
        run: Performs the actions and waits for their effects.
        before: Setup that runs without faults.
        machine: Behaviour of the simulated machine.
        slot: Fields of the slot's spec.
        group: Fields of the Group's spec.
        settings: Overrides for the harness settings in real-time runs.
        options: Fields of the operator's `ControllerOptions`, on virtual time.
        benign: Regular expressions for end state paths that a fault on virtual time may change. Give the reason.
        wait_for_end: Waits for the final state. The default is `wait_until_off`.
        virtual_only: The scenario cannot run in real time. It waits for whole minutes or a fixed backoff, or it acts
            between two requests of the operator.
        variant: A name suffix for running the same function with different configurations.
    """

    run: Callable[[PoolClient, str], None]
    before: Callable[[PoolClient, str], None] | None = None
    machine: dict[str, Any] = field(default_factory=dict)
    slot: dict[str, Any] = field(default_factory=dict)
    group: dict[str, Any] = field(default_factory=dict)
    settings: dict[str, float] = field(default_factory=dict)
    options: dict[str, Any] = field(default_factory=dict)
    benign: tuple[str, ...] = ()
    wait_for_end: Callable[[PoolClient, str], None] | None = None
    virtual_only: bool = False
    variant: str = ""

    @property
    def name(self) -> str:
        return f"{self.run.__name__}_{self.variant}" if self.variant else self.run.__name__

    def __str__(self) -> str:
        return self.name


def _only_claim(pool: PoolClient) -> Any:
    return pool.claims()[0]


def boot(pool: PoolClient, machine: str) -> None:
    """A claim powers the machine on and becomes ready."""
    claim = _first_claim(pool, machine)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


def shutdown(pool: PoolClient, machine: str) -> None:
    """The autoscaler releases a ready machine."""
    claim = _only_claim(pool)
    pool.delete_claim(claim)
    pool.until("gone", lambda: pool.phase(claim) == "gone")


def node_metadata(pool: PoolClient, machine: str) -> None:
    """A user labels, taints and annotates a ready node just before it is released. The next boot restores all three."""
    name, metadata = f"node-{machine}", {"labels": {"gpu": "yes"}, "annotations": {"example.com/rack": "top"}}
    taints = [{"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}]
    pool.client.patch(CoreNode, name, None, MergePatch({"metadata": metadata, "spec": {"taints": taints}}))
    shutdown(pool, machine)
    wait_until_off(pool, machine)
    boot(pool, machine)
    node = pool.client.get(CoreNode, name).to_json()
    assert node["spec"]["taints"] == taints
    assert all(entries.items() <= node["metadata"][kind].items() for kind, entries in metadata.items())
    shutdown(pool, machine)


def configured_metadata(pool: PoolClient, machine: str) -> None:
    """A running node gets the slot's keys and taints, keeps them after a manual change, and loses a dropped key."""
    name = f"node-{machine}"

    def wait_for(rack: str | None, note: str | None) -> None:
        def matches() -> bool:
            metadata = pool.client.get(CoreNode, name).metadata
            return (metadata.labels.get("rack"), metadata.annotations.get("note")) == (rack, note)

        pool.until(f"the node has rack={rack} and note={note}", matches)

    def has_taint() -> bool:
        return any(taint.key == "rack" for taint in pool.client.get(CoreNode, name).spec.taints)

    def change_slot(**spec: Any) -> None:
        pool.client.patch(Node, machine, pool.namespace, MergePatch({"spec": spec}))

    change_slot(nodeLabels={"rack": "1"}, nodeAnnotations={"note": "a"})
    wait_for("1", "a")
    pool.client.patch(CoreNode, name, None, MergePatch({"metadata": {"labels": {"rack": "2"}}}))
    wait_for("1", "a")
    change_slot(nodeTaints=[{"key": "rack", "effect": "PreferNoSchedule"}])
    pool.until("the node has the taint", has_taint)
    pool.untaint(name, "rack")
    pool.until("the taint is restored", has_taint)
    change_slot(nodeLabels=None)
    wait_for(None, "a")
    shutdown(pool, machine)
    wait_until_off(pool, machine)
    boot(pool, machine)
    wait_for(None, "a")
    shutdown(pool, machine)


def cancel(pool: PoolClient, machine: str) -> None:
    """A claim is deleted while another owner's lock blocks its startup."""
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    pool.add_foreign_lock(machine)
    claim = pool.create_claim(machine)
    pool.until("the claim has an attempt number", lambda: any(entry.status.attempt for entry in pool.claims()))
    pool.delete_claim(claim, "CancelledByDecreaseTargetSize")
    pool.until("gone", lambda: pool.phase(claim) == "gone")
    pool.remove_foreign_lock(machine)


def supersede(pool: PoolClient, machine: str) -> None:
    """A manual claim supersedes the first claim, which waits at the readiness gate."""
    first = _first_claim(pool, machine)
    wait_for_readiness_gate(pool, machine)
    pool.until("the first claim is a second old", lambda: pool.is_older_than_a_second(first))
    second = pool.create_manual_claim(machine, "by-hand")
    pool.until("superseded", lambda: pool.phase(first) in {"failed", "gone"})
    pool.until(
        "the second claim has the finalizer", lambda: any(c.name == "by-hand" and c.committed for c in pool.claims())
    )
    pool.untaint(f"node-{machine}", READINESS_TAINT["key"])
    pool.until("ready", lambda: pool.phase(second) == "ready")
    pool.until(
        "the first claim has no finalizer", lambda: not any(c.name == first.name and c.committed for c in pool.claims())
    )


def claim_deleted_at_readiness_gate(pool: PoolClient, machine: str) -> None:
    """A user deletes the claim while its machine is up and waiting at the readiness gate."""
    claim = _first_claim(pool, machine)
    wait_for_readiness_gate(pool, machine)
    pool.delete_claim(claim, "DeletedByHand")
    pool.until("gone", lambda: pool.phase(claim) == "gone")


def claim_deleted_before_node_registers(pool: PoolClient, machine: str) -> None:
    """A user deletes the claim after the power-on was sent. The machine never registers a Node."""
    claim = _first_claim(pool, machine)
    pool.until("the power-on was sent", lambda: any(job.succeeded for job in pool.jobs()))
    pool.until("the power-on was recorded", lambda: all(c.status.power_requested_at for c in pool.claims()))
    pool.settle()
    pool.delete_claim(claim, "DeletedByHand")
    pool.until("gone", lambda: pool.phase(claim) == "gone")


def boot_fails_three_times(pool: PoolClient, machine: str) -> None:
    """Three startups in a row fail because the machine never boots. The fourth claim is rejected."""
    _fail_three_times(pool, machine, "ReadinessGateTimeout")


def startup_job_fails_three_times(pool: PoolClient, machine: str) -> None:
    """Three startup Jobs in a row fail. The fourth claim is rejected."""
    _fail_three_times(pool, machine, "StartupJobFailed")


def slot_deletion(pool: PoolClient, machine: str) -> None:
    """The slot is deleted while its machine is ready. The machine stays on."""
    pool.delete_slot(machine)


def slot_deleted_during_drain(pool: PoolClient, machine: str) -> None:
    """The claim is deleted first, and the slot while a pod blocks the drain. The machine stays on."""
    pool.run_protected_pod(f"node-{machine}")
    pool.delete_claim(_only_claim(pool))
    pool.until("cordoned", lambda: pool.node(f"node-{machine}").spec.unschedulable)
    pool.delete_slot(machine)


def wait_until_left_on(pool: PoolClient, machine: str) -> None:
    """Wait until the slot, its claims and its Jobs are gone, and the Node accepts pods."""
    pool.until("nothing is left", lambda: not (pool.slot_or_none(machine) or pool.claims() or pool.jobs()))
    pool.until("its Node is uncordoned", lambda: not pool.node(f"node-{machine}").spec.unschedulable)


def suspend(pool: PoolClient, machine: str) -> None:
    """A claim wakes a sleeping machine that kept its Node. The machine sleeps again when the claim is deleted."""
    claim = pool.create_claim(machine)
    pool.until("ready", lambda: pool.phase(claim) == "ready")
    pool.settle()
    pool.delete_claim(claim)
    pool.until("gone", lambda: pool.phase(claim) == "gone")


def local_storage(pool: PoolClient, machine: str) -> None:
    """A storage driver deregisters during the shutdown. The Node is kept."""
    node_name = f"node-{machine}"
    drivers = [{"name": "driver.longhorn.io", "nodeID": node_name}]
    pool.client.create_json(CSINode, {"metadata": {"name": node_name}, "spec": {"drivers": drivers}}, None)
    (claim,) = pool.claims()
    pool.delete_claim(claim)
    pool.until("the node is cordoned", lambda: pool.node(node_name).spec.unschedulable)
    pool.client.delete(CSINode, node_name)
    pool.until("gone", lambda: pool.phase(claim) == "gone")


def _boot_and_sleep(pool: PoolClient, machine: str) -> None:
    boot_and_shut_down(pool, machine)
    wait_until_asleep(pool, machine)


def wait_until_asleep(pool: PoolClient, machine: str) -> None:
    """Wait like `wait_until_off`, but for a machine that keeps its Node."""
    pool.until("no active or committed claim", lambda: not [c for c in pool.claims() if c.active or c.committed])
    pool.until("no unfinished Job", lambda: all(job.finished for job in pool.jobs()))
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    pool.until("no lock", lambda: not _is_locked(pool, machine))
    pool.until("its node is kept", lambda: pool.node(f"node-{machine}") is not None)
    _wait_for_garbage_collection(pool)


def wait_for_readiness_gate(pool: PoolClient, machine: str) -> None:
    """Wait until the Node is Ready and labelled, and the operator is idle."""
    pool.until("the power-on was recorded", lambda: all(c.status.power_requested_at for c in pool.claims()))
    pool.until("the Node is Ready", lambda: pool.is_node_ready(f"node-{machine}"))
    pool.until("the Node is labelled", lambda: names.LABEL_NODE in pool.node(f"node-{machine}").metadata.labels)
    pool.settle()


def _first_claim(pool: PoolClient, machine: str) -> Any:
    """Create the first claim after the slot reports off, so that every run starts with the same history."""
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    return pool.create_claim(machine)


def _fail_three_times(pool: PoolClient, machine: str, reason: str) -> None:
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    for _ in range(3):
        claim = pool.create_claim(machine)
        pool.until("failed", lambda: pool.phase(claim) == "failed")  # noqa: B023 - called at once
        pool.until("no claim has the finalizer", lambda: not any(entry.committed for entry in pool.claims()))
        pool.until("lastClaim is updated", lambda: pool.last_claim(machine) == (claim.uid, reason))  # noqa: B023
    later = pool.clock.monotonic() + 2  # `lastClaim` cannot order two claims that end in the same second.
    pool.until("two seconds have passed", lambda: pool.clock.monotonic() >= later)
    last = pool.create_claim(machine)
    pool.until("rejected", lambda: pool.phase(last) == "failed")


def wait_until_ready(pool: PoolClient, machine: str) -> None:
    """Wait until the slot is ready and its startup has been cleaned up."""
    pool.until("no unfinished Job", lambda: all(job.finished for job in pool.jobs()))
    pool.until("the slot reports ready", lambda: pool.slot(machine).status.phase == "ready")
    pool.until("no lock", lambda: not _is_locked(pool, machine))
    pool.until("no deadline", lambda: all(c.spec.deadline_at is None for c in pool.claims() if c.active))
    pool.until("no ended claim has the finalizer", lambda: all(c.active for c in pool.claims() if c.committed))


def _is_locked(pool: PoolClient, machine: str) -> bool:
    return names.ANNOTATION_LOCK in pool.slot(machine).metadata.annotations


_BLOCKED_AT_GATE = {"startup_taints": (READINESS_TAINT,), "startup_taints_clear": None}
_NEVER_BOOTS = {"dead": True}

# The status counts only the startups that a reconcile saw. One that ends between two reconciles is missed.
ACTIVATION_PATHS = (r"slot .*status\.(activations.*|recentActivations.*)",)

LIFECYCLE_SCENARIOS = (
    Scenario(boot, wait_for_end=wait_until_ready),
    Scenario(shutdown, before=boot),
    Scenario(cancel),
    Scenario(
        supersede,
        machine=_BLOCKED_AT_GATE,
        wait_for_end=wait_until_ready,
        settings={"lock_timeout": 4.0},
        # The superseded claim becomes `lastClaim` only if it ended before its successor got an attempt number.
        benign=(r"slot .*status\.lastClaim.*",),
    ),
    Scenario(claim_deleted_at_readiness_gate, machine=_BLOCKED_AT_GATE),
    # The claim waits for a whole boot window.
    Scenario(claim_deleted_before_node_registers, machine=_NEVER_BOOTS, virtual_only=True),
    # No Node ever registers, so there is no shutdown to settle. Each attempt waits for the full Job timeout, even if
    # the Job ends early.
    Scenario(
        boot_fails_three_times,
        machine=_NEVER_BOOTS,
        settings={"job_timeout": 12.0, "registration_wait": 1.0, "power_off_wait": 0.5},
    ),
    Scenario(startup_job_fails_three_times, slot={"startup": "fails"}, settings={"power_off_wait": 0.5}),
    Scenario(node_metadata, before=boot),
    Scenario(configured_metadata, before=boot),
    Scenario(slot_deletion, before=boot, wait_for_end=wait_until_left_on),
    Scenario(slot_deleted_during_drain, before=boot, wait_for_end=wait_until_left_on),
    Scenario(
        suspend,
        before=_boot_and_sleep,
        machine={"suspends": True},
        group={"nodeObjects": "Keep"},
        # As with the default settings, a killed manager's lock is cleared only after the previous sleep has settled.
        settings={"lock_timeout": 20.0, "power_off_wait": 15.0},
        wait_for_end=wait_until_asleep,
    ),
    Scenario(local_storage, before=boot, wait_for_end=wait_until_asleep),
)


def boot_and_shut_down(pool: PoolClient, machine: str) -> None:
    """Power the machine on with a claim, then off by deleting the claim."""
    boot(pool, machine)
    shutdown(pool, machine)


def wait_until_off(pool: PoolClient, machine: str) -> None:
    """Wait until the machine is reported off and no active claim, running Job, Node or lock is left."""
    pool.until("no active or committed claim", lambda: not [c for c in pool.claims() if c.active or c.committed])
    pool.until("no unfinished Job", lambda: all(job.finished for job in pool.jobs()))
    pool.until("no node object", lambda: pool.node(f"node-{machine}") is None)
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    pool.until("no lock", lambda: not [key for key in pool.slot(machine).metadata.annotations if "/lock" in key])
    _wait_for_garbage_collection(pool)


def _wait_for_garbage_collection(pool: PoolClient) -> None:
    pool.until(
        "no Job refers to a deleted claim", lambda: _job_owner_uids(pool) <= {claim.uid for claim in pool.claims()}
    )


def _job_owner_uids(pool: PoolClient) -> set[str]:
    """Return the UIDs of the claims that own Jobs. The garbage collector removes stale references with a delay."""
    references = [reference for job in pool.jobs() for reference in job.metadata.owner_references]
    return {reference.uid for reference in references if reference.kind == "NodeClaim"}
