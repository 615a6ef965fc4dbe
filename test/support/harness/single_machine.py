"""A pool with one machine, and managers whose API traffic the test controls."""

import contextlib
from typing import TYPE_CHECKING, Self

from harness.faults.proxy import ApiProxy
from harness.job_history import JobHistory
from harness.manager import InProcessManager
from harness.scenarios.lifecycle import wait_until_off
from homelab_api import names
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from pathlib import Path

    from harness.cluster import HarnessCluster
    from homelab_api.v2alpha1 import NodeClaim, NodeReclaim
    from homelab_autoscaler.settings import Settings


class SingleMachineHarness:
    """A context manager that asserts on exit that no slot ever had two active lifecycle Jobs.

    Attributes:
        pool: The client for the pool's objects.
        machine: The name of the machine and of its slot.
    """

    def __init__(
        self, world: HarnessCluster, folder: Path, *, settings: Settings | None = None, **machine: object
    ) -> None:
        self.world = world
        self.pool = world.pool(settings=settings)
        self.machine = world.add_machine(self.pool, **machine)
        self.history = JobHistory(self.pool)
        self._folder = folder
        self._stack = contextlib.ExitStack()
        self._managers = contextlib.ExitStack()
        self._proxies: list[ApiProxy] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        for proxy in self._proxies:
            proxy.release_all()
        self._managers.close()
        self._stack.close()
        if error_type is None:
            self.history.check()
        self.pool.client.close()

    @property
    def node(self) -> str:
        """The name of the machine's Kubernetes Node."""
        return f"node-{self.machine}"

    def proxy(self) -> ApiProxy:
        """Start an API proxy that runs until the harness exits."""
        proxy = self._stack.enter_context(ApiProxy(self.world.kubeconfig, self._folder))
        self._proxies.append(proxy)
        return proxy

    def manager(self, proxy: ApiProxy | None = None, **options: object) -> InProcessManager:
        """Start a manager that runs until the harness exits."""
        kubeconfig = proxy.kubeconfig if proxy else self.world.kubeconfig
        manager = InProcessManager(kubeconfig, self.pool.namespace, self.pool.settings, **options).start()
        self._managers.callback(manager.close)
        return manager

    def start_proxied_manager(self) -> ApiProxy:
        """Start a manager behind its own proxy, and return the proxy."""
        proxy = self.proxy()
        self.manager(proxy)
        return proxy

    def add_foreign_lock(self, seconds: float, kind: str = "scale-up") -> None:
        """Put another owner's lock on the slot, which blocks all operations for `seconds`."""
        now = self.pool.now()
        self.annotate(
            {
                names.ANNOTATION_LOCK: kind,
                names.ANNOTATION_LOCK_OWNER: "somebody/7",
                names.ANNOTATION_LOCK_TIMESTAMP: now.isoformat(),
                names.ANNOTATION_LOCK_TIMEOUT: f"{seconds:g}",
            }
        )

    def annotate(self, annotations: dict[str, str | None]) -> None:
        """Patch the slot's annotations."""
        patch = MergePatch({"metadata": {"annotations": annotations}})
        self.pool.client.patch(type(self.slot), self.machine, self.pool.namespace, patch)

    def reclaim(self) -> NodeReclaim:
        """Create a NodeReclaim for the machine."""
        return self.pool.reclaim(self.machine)

    def press_button(self) -> None:
        """Press the machine's power button."""
        self.world.on_machine(self.machine, lambda machine: machine.press_button())

    @property
    def slot(self):
        """The slot as it is now."""
        return self.pool.slot(self.machine)

    @property
    def commands(self) -> list[str]:
        """The power commands that Jobs sent to the machine, in order. Manual commands are excluded."""
        return [entry.command for entry in self.world.ledger(self.machine) if entry.sender != "hand"]

    def is_ready(self) -> bool:
        """Return whether the Kubernetes Node is Ready."""
        node = self.pool.node(self.node)
        return node is not None and any(c.type == "Ready" and c.status == "True" for c in node.status.conditions)

    def claim_and_wait_until_ready(self, **options: object) -> NodeClaim:
        """Create a claim, wait until it is ready and return it."""
        claim = self.pool.create_claim(self.machine, **options)
        self.until_phase(claim, "ready")
        return claim

    def until_phase(self, claim: NodeClaim, phase: str) -> None:
        """Wait until the claim is in this phase."""
        self.pool.until(f"claim {claim.name} {phase}", lambda: self.pool.phase(claim) == phase)

    def until_off_and_idle(self) -> None:
        """Wait until the machine is off and no active claim, running Job or lock is left."""
        wait_until_off(self.pool, self.machine)
        assert self.world.power(self.machine) == "off"
