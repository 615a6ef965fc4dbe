"""The installation on a real kube-apiserver, with a client for each actor of the threat model."""

import contextlib
import io
import itertools
from dataclasses import dataclass
from typing import TYPE_CHECKING

import yaml

from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from installed.cluster import InstalledCluster

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from kube_sandbox.testing.base import ControlPlane
    from kube_sandbox.testing.sync import SyncClient

_RBAC = "/apis/rbac.authorization.k8s.io/v1"
_ADMISSION = "/apis/admissionregistration.k8s.io/v1"


@dataclass(frozen=True)
class Actor:
    """An authenticated user.

    Attributes:
        name: The user name.
        client: The operator's typed client.
        api: A client that takes URL paths and JSON bodies. Its `request` method returns error responses.
    """

    name: str
    client: Client
    api: SyncClient


class SecuredCluster(InstalledCluster):
    """A real kube-apiserver with Node and RBAC authorization, NodeRestriction and config/default.

    Controllers, kubelets and machines are simulated. The ServiceAccount admission plugin is disabled.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        assert self._assets, "these tests need KUBEBUILDER_ASSETS. Run: make test-security"
        self._operator = contextlib.ExitStack()
        self._operator_flags: tuple[str, ...] | None = None
        self._serial = itertools.count()

    @property
    def plane(self) -> ControlPlane:
        """The control plane. Its `client` is the administrator's."""
        return self._cluster.plane

    def install(self) -> None:
        """Install the manifests and create the Group `pool`."""
        super().install()
        self._aggregate_roles()
        self.wait_for_policies()
        self._pool.create_group()

    def __exit__(self, *error: object) -> None:
        try:
            self.stop_operator()
        finally:
            super().__exit__(*error)

    def apply_objects(self, objects: Sequence[JsonObject]) -> None:
        """Apply more manifests as the administrator, and wait until their admission policies are enforced."""
        self.kubectl("apply", "-f", "-", stdin=yaml.dump_all(objects, Dumper=yaml.CSafeDumper))
        self.wait_for_policies()

    def start_operator(self, *flags: str) -> None:
        """Run the operator with its ServiceAccount's token. A process with the same flags is reused."""
        if flags != self._operator_flags:
            self.stop_operator()
            self.operator_process = self._operator.enter_context(self.manager(*flags))
            self._operator_flags = flags

    def stop_operator(self) -> None:
        """Stop the operator, and with it the webhook, if it is running."""
        self._operator_flags = None
        self._operator.close()

    @contextlib.contextmanager
    def operator_killed(self) -> Iterator[None]:
        """Kill the operator with SIGKILL, and start it again with the same flags afterwards."""
        flags = self._operator_flags or ()
        self.operator_process.kill()
        with contextlib.suppress(AssertionError):  # The exit code is not 0.
            self.stop_operator()
        yield
        self.start_operator(*flags)

    def actor(
        self, name: str, *roles: str, rules: Sequence[JsonObject] = (), namespace: str = POOLS_NAMESPACE
    ) -> Actor:
        """Return a user who has only the given permissions. Use each name with one set of permissions.

        Args:
            name: A user name. For `system:serviceaccount:NAMESPACE:NAME`, the ServiceAccount must exist.
            roles: ClusterRoles to bind in `namespace`.
            rules: Further RBAC rules to grant in `namespace`.
            namespace: The namespace of the RoleBindings.
        """
        if rules:
            role = {"metadata": {"generateName": "actor-"}, "rules": list(rules)}
            roles = (*roles, self.plane.client.create(f"{_RBAC}/clusterroles", role)["metadata"]["name"])
        for role in roles:
            self._bind(name, role, namespace)
        return Actor(name, self.client_for(name), self.plane.api(name))

    def kubelet(self, node: str) -> Actor:
        """Return the identity of a node's kubelet."""
        name, groups = f"system:node:{node}", ("system:nodes",)
        return Actor(name, self.client_for(name, groups), self.plane.api(name, groups))

    def command(self, actor: Actor, *arguments: str, namespace: str = POOLS_NAMESPACE) -> str:
        """Run `homelab-autoscaler` as the actor, and return its output and error messages."""
        output = io.StringIO()
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            main([*arguments, f"--kubeconfig={self.kubeconfig_of(actor.name)}", f"--namespace={namespace}"])
        return output.getvalue()

    def tenant(self, namespace: str) -> Actor:
        """Create a namespace, and return a user of the same name who has the built-in `edit` role there."""
        self.plane.client.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
        return self.actor(namespace, "edit", namespace=namespace)

    def run_pod(self, tenant: Actor, node: str, name: str, metadata: JsonObject | None = None, **spec: object) -> str:
        """Run a pod on a node in the tenant's namespace. Return its URL path once it is running."""
        pods = f"/api/v1/namespaces/{tenant.name}/pods"
        spec = {"nodeName": node, "containers": [{"name": "work", "image": "work"}], **spec}
        tenant.api.create(pods, {"metadata": {"name": name, **(metadata or {})}, "spec": spec})
        path = f"{pods}/{name}"
        self.plane.eventually(lambda: tenant.api.get(path)["status"]["phase"] == "Running", f"{name} is running")
        return path

    def forbid_evictions(self, tenant: Actor) -> None:
        """Create a PodDisruptionBudget for all of the tenant's pods."""
        budget = {"metadata": {"name": "all"}, "spec": {"minAvailable": "100%", "selector": {}}}
        tenant.api.create(f"/apis/policy/v1/namespaces/{tenant.name}/poddisruptionbudgets", budget)

    def _bind(self, user: str, role: str, namespace: str) -> None:
        admin = self.plane.client
        binding = {
            "metadata": {"generateName": "actor-"},
            "subjects": [{"kind": "User", "name": user}],
            "roleRef": {"kind": "ClusterRole", "name": role},
        }
        admin.create(f"{_RBAC}/namespaces/{namespace}/rolebindings", binding)
        rule = admin.get(f"{_RBAC}/clusterroles/{role}")["rules"][-1]
        attributes = {
            "namespace": namespace,
            "group": rule["apiGroups"][0],
            "resource": rule["resources"][0],
            "name": rule.get("resourceNames", [""])[0],
            "verb": rule["verbs"][-1],
        }
        review = {"spec": {"user": user, "resourceAttributes": attributes}}
        self.plane.eventually(
            lambda: admin.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"]["allowed"],
            f"{user} has the role {role}",
        )

    def _aggregate_roles(self) -> None:
        """Fill the built-in roles `view`, `edit` and `admin`, as kube-controller-manager does."""
        admin = self.plane.client
        for name in ("view", "edit", "admin"):
            selector = f"rbac.authorization.k8s.io/aggregate-to-{name}=true"
            parts = admin.get(f"{_RBAC}/clusterroles", labelSelector=selector)["items"]
            admin.patch(f"{_RBAC}/clusterroles/{name}", {"rules": [rule for part in parts for rule in part["rules"]]})

    def wait_for_policies(self) -> None:
        """Wait until all existing admission policies are enforced.

        The API server loads policies with a delay, all at once. So this adds one more and waits for its effect.
        """
        admin, name = self.plane.client, f"loaded-{next(self._serial)}"
        rule = {
            "apiGroups": [""],
            "apiVersions": ["v1"],
            "operations": ["CREATE"],
            "resources": ["configmaps"],
            "resourceNames": [name],
        }
        policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]}
        binding = {"policyName": name, "validationActions": ["Deny"]}
        created = {"validatingadmissionpolicies": policy, "validatingadmissionpolicybindings": binding}
        for resource, spec in created.items():
            admin.create(f"{_ADMISSION}/{resource}", {"metadata": {"name": name}, "spec": spec})
        path, probe = "/api/v1/namespaces/default/configmaps", {"metadata": {"name": name}}
        self.plane.eventually(
            lambda: admin.request("POST", path, body=probe, query={"dryRun": "All"}).status == 422,
            "the admission policies are loaded",
        )
        for resource in created:
            admin.delete(f"{_ADMISSION}/{resource}/{name}")
