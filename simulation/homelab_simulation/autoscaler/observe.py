"""Reads nodes, pods, groups and templates into the snapshot for one iteration."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_simulation.autoscaler import node_groups
from homelab_simulation.autoscaler.context import ClusterSnapshot, IterationAbortedError, LoopStep, without_taint
from homelab_simulation.autoscaler.node_groups import TO_BE_DELETED_TAINT, GroupState, has_taint
from homelab_simulation.autoscaler.provider_client import CallError, fake_node
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject
    from homelab_simulation.autoscaler.provider_client import InstanceInfo, NodeGroup


class ObserveStep(LoopStep):
    """The first step of the loop, which reads everything that the later steps decide on."""

    def observe(self) -> ClusterSnapshot:
        """Read the cluster and the provider, in the same order as the real autoscaler.

        Raises:
            IterationAbortedError: Refresh failed, or a group's target size, options or instances could not be read.
        """
        snapshot = self._read_cluster()
        self._refresh_instance_cache()
        if not self._memory.old_taints_cleaned:
            self._clean_old_taints(snapshot)
        self._query_before_refresh(snapshot)
        try:
            self._cloud.refresh()
        except CallError as error:
            raise IterationAbortedError(str(error)) from error
        groups = self._groups()
        self._assign_nodes_to_groups(snapshot)
        self._find_templates(snapshot, groups)
        self._build_group_states(snapshot, groups)
        return snapshot

    def _read_cluster(self) -> ClusterSnapshot:
        snapshot = ClusterSnapshot(self._cluster.nodes(), self._cluster.pods())
        label = self._cloud.gpu_label()
        startup = self._options.startup_taints
        snapshot.ready = {objects.name(node): node_groups.is_ready(node, startup, label) for node in snapshot.nodes}
        return snapshot

    def _refresh_instance_cache(self) -> None:
        """List the instances of all groups, as a background thread of the real autoscaler does every two minutes."""
        now = self._clock.monotonic()
        listed = self._memory.instances_listed_at
        if listed is not None and now - listed < self._times.instance_refresh:
            return
        self._memory.instances_listed_at = now
        try:
            groups = self._cloud.groups()
        except CallError:
            return
        for group in groups:
            try:
                self._memory.instances[group.id] = self._cloud.instances(group.id)
            except CallError:
                self._memory.instances[group.id] = []  # An error clears the cached list.

    def _clean_old_taints(self, snapshot: ClusterSnapshot) -> None:
        """On startup, remove the deletion taint and its cordon from every node that belongs to a group."""
        self._memory.old_taints_cleaned = True
        for node in snapshot.nodes:
            if self.group_of(node) is not None and has_taint(node, TO_BE_DELETED_TAINT):
                self._cluster.update_node(node, without_taint(node, TO_BE_DELETED_TAINT), unschedulable=False)
        snapshot.nodes = self._cluster.nodes()

    def _query_before_refresh(self, snapshot: ClusterSnapshot) -> None:
        if not self._options.generation.queries_before_refresh:
            return
        for node in snapshot.nodes:
            if snapshot.ready.get(objects.name(node)):
                group = self.group_of(node)
                if group is not None and group.id not in self._memory.templates:
                    self.template(group.id)

    def _groups(self) -> list[NodeGroup]:
        try:
            return self._cloud.groups()
        except CallError as error:
            # The real autoscaler continues without any groups and drops their state.
            self._memory.requests.clear()
            self._memory.templates.clear()
            self.add_journal_entry("NodeGroupsFailed", "", str(error))
            return []

    def _assign_nodes_to_groups(self, snapshot: ClusterSnapshot) -> None:
        snapshot.group_of_node = {}
        for node in snapshot.nodes:
            group = self.group_of(node)
            if group is not None:
                snapshot.group_of_node[objects.name(node)] = group.id

    def _find_templates(self, snapshot: ClusterSnapshot, groups: Sequence[NodeGroup]) -> None:
        """Choose a template for each group.

        The order of preference is a healthy node, the last healthy node seen, the provider's template, and finally any
        node of the group.
        """
        now = self._clock.now()
        for node in snapshot.nodes:
            group_id = snapshot.group_of_node.get(objects.name(node))
            is_usable = snapshot.ready[objects.name(node)] and not objects.spec(node).get("unschedulable")
            stable = node_groups.stable_for(node, now) >= self._times.template_stability
            if group_id and is_usable and stable and not has_taint(node, TO_BE_DELETED_TAINT):
                self._memory.templates[group_id] = node_groups.as_template(node, group_id)
        snapshot.templates = {}
        for group in groups:
            template = self._memory.templates.get(group.id) or self.template(group.id)
            if template is None:
                group_nodes = [n for n in snapshot.nodes if snapshot.group_of_node.get(objects.name(n)) == group.id]
                template = node_groups.as_template(group_nodes[0], group.id) if group_nodes else None
            if template is not None:
                snapshot.templates[group.id] = template

    def template(self, group: str) -> JsonObject | None:
        """Return the provider's template for a group, or None if there is none or the call fails."""
        try:
            template = self._cloud.template(group)
        except CallError as error:
            self.add_journal_entry("TemplateFailed", group, str(error))
            return None
        return node_groups.as_template(template, group) if template is not None else None

    def _build_group_states(self, snapshot: ClusterSnapshot, groups: Sequence[NodeGroup]) -> None:
        snapshot.group_states = {}
        now = self._clock.monotonic()
        present: set[str] = set()
        for group in groups:
            group_state = self._build_group_state(snapshot, group)
            snapshot.group_states[group.id] = group_state
            instances = self._instances(group.id)
            group_state.errors = [instance for instance in instances if instance.error]
            for instance in node_groups.unregistered_instances(instances, snapshot.nodes):
                self.group_of(fake_node(instance.id, "unregistered"))
                present.add(instance.id)
                since = self._memory.unregistered_since.setdefault(instance.id, now)
                overdue = now - since > group_state.options.provision_time
                (group_state.overdue if overdue else group_state.unregistered).append(instance)
            group_state.upcoming = max(0, group_state.missing())
            has_active_request = group.id in self._memory.requests and not self._memory.is_backed_off(group.id, now)
            if self._options.generation.needs_request_for_upcoming and not has_active_request:
                group_state.upcoming = 0
        for instance_id in set(self._memory.unregistered_since) - present:
            del self._memory.unregistered_since[instance_id]

    def _build_group_state(self, snapshot: ClusterSnapshot, group: NodeGroup) -> GroupState:
        try:
            target = self._cloud.target_size(group.id)
            options = self._cloud.group_options(group.id)
        except CallError as error:
            self._memory.unneeded_since.clear()
            raise IterationAbortedError(str(error)) from error
        group_state = GroupState(group, target, options)
        now = self._clock.now()
        for node in snapshot.nodes:
            if snapshot.group_of_node.get(objects.name(node)) == group.id:
                ready = snapshot.ready[objects.name(node)]
                node_groups.classify_node(group_state, node, ready=ready, now=now)
        return group_state

    def _instances(self, group: str) -> list[InstanceInfo]:
        if group in self._memory.requests:
            self._memory.instances.pop(group, None)  # Bypass the cache during a scale-up.
        if group not in self._memory.instances:
            try:
                self._memory.instances[group] = self._cloud.instances(group)
            except CallError as error:
                self._memory.unneeded_since.clear()
                raise IterationAbortedError(str(error)) from error
        return self._memory.instances[group]
