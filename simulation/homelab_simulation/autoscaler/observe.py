"""Reads nodes, pods, groups and templates into the snapshot for one iteration of the simulated Cluster Autoscaler.

This step also updates the autoscaler's caches and timers. In the first iteration it writes to the cluster too: it
removes the deletion taints that an earlier autoscaler process left on nodes.

A template is a Node object that shows what a new node of a group would look like. Refresh is the provider's gRPC method
that the autoscaler calls once per iteration. `options.generation` is the range of Cluster Autoscaler releases to
simulate, for example 1.35. It is unrelated to `metadata.generation`.
"""

from typing import TYPE_CHECKING

from homelab_simulation.autoscaler import node_groups
from homelab_simulation.autoscaler.context import ClusterSnapshot, IterationAbortedError, LoopStep
from homelab_simulation.autoscaler.node_groups import TO_BE_DELETED_TAINT, GroupState, has_taint, taints_except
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

        The first call also removes leftover deletion taints and their cordons.

        Raises:
            IterationAbortedError: Refresh failed, or a group's target size, options or instances could not be read.
        """
        snapshot = self._read_cluster()
        self._refresh_instance_cache()
        if not self._state.old_taints_cleaned:
            self._clean_old_taints(snapshot)
        self._query_before_refresh(snapshot)
        try:
            self._provider.refresh()
        except CallError as error:
            raise IterationAbortedError(str(error)) from error
        groups = self._list_groups_or_drop_state()
        self._assign_nodes_to_groups(snapshot)
        self._find_templates(snapshot, groups)
        self._build_group_states(snapshot, groups)
        return snapshot

    def _read_cluster(self) -> ClusterSnapshot:
        snapshot = ClusterSnapshot(self._cluster.nodes(), self._cluster.pods())
        gpu_label = self._provider.gpu_label()
        startup_taints = self._options.startup_taints
        snapshot.ready = {
            objects.name(node): node_groups.is_ready(node, startup_taints, gpu_label) for node in snapshot.nodes
        }
        return snapshot

    def _refresh_instance_cache(self) -> None:
        """List the instances of all groups, as a background thread of the real autoscaler does every two minutes."""
        now = self._clock.monotonic()
        listed_at = self._state.instances_listed_at
        if listed_at is not None and now - listed_at < self._times.instance_refresh:
            return
        self._state.instances_listed_at = now
        try:
            groups = self._provider.groups()
        except CallError:
            return
        for group in groups:
            try:
                self._state.instances[group.id] = self._provider.instances(group.id)
            except CallError:
                self._state.instances[group.id] = []  # An error clears the cached list.

    def remove_deletion_taint(self, node: JsonObject) -> None:
        """Remove the to-be-deleted taint. A release that cordons also removes any cordon, even a user's."""
        unschedulable = False if self._options.generation.cordons else None
        self._cluster.update_node(node, taints_except(node, TO_BE_DELETED_TAINT), unschedulable=unschedulable)

    def _clean_old_taints(self, snapshot: ClusterSnapshot) -> None:
        """On startup, remove the deletion taint and its cordon from every node that belongs to a group."""
        self._state.old_taints_cleaned = True
        for node in snapshot.nodes:
            if self.group_of(node) is not None and has_taint(node, TO_BE_DELETED_TAINT):
                self.remove_deletion_taint(node)
        # `snapshot.ready` is not recomputed, because readiness does not depend on this taint or the cordon. It has no
        # entry for a node that has registered since the first read.
        snapshot.nodes = self._cluster.nodes()

    def _query_before_refresh(self, snapshot: ClusterSnapshot) -> None:
        """Make the calls that Cluster Autoscaler 1.35 and later make before Refresh. The results are unused."""
        if not self._options.generation.queries_before_refresh:
            return
        for node in snapshot.nodes:
            if snapshot.ready.get(objects.name(node)):
                group = self.group_of(node)
                if group is not None and group.id not in self._state.templates:
                    self.provider_template(group.id)

    def _list_groups_or_drop_state(self) -> list[NodeGroup]:
        """Return the provider's groups. If the call fails, forget all scale-ups and templates and return no groups."""
        try:
            return self._provider.groups()
        except CallError as error:
            # The real autoscaler also continues without any groups.
            self._state.scale_up_requests.clear()
            self._state.templates.clear()
            self.add_journal_entry("NodeGroupsFailed", text=str(error))
            return []

    def _assign_nodes_to_groups(self, snapshot: ClusterSnapshot) -> None:
        snapshot.group_of_node = {}
        for node in snapshot.nodes:
            group = self.group_of(node)
            if group is not None:
                snapshot.group_of_node[objects.name(node)] = group.id

    def _find_templates(self, snapshot: ClusterSnapshot, groups: Sequence[NodeGroup]) -> None:
        """Choose a template for each group.

        The order of preference is the first healthy node, a cached one until it expires, the provider's template,
        and finally any node of the group. A healthy node is schedulable and has been ready for some time.
        """
        now, cache = self._clock.now(), self._state.templates
        for expired in [key for key, (_, until) in cache.items() if self._clock.monotonic() > until]:
            del cache[expired]
        expires_at = self._clock.monotonic() + self._times.node_info_cache_expire_time
        for node in reversed(snapshot.nodes):
            group_id = snapshot.group_of_node.get(objects.name(node))
            is_schedulable = snapshot.ready[objects.name(node)] and not objects.spec(node).get("unschedulable")
            stable = node_groups.stable_for(node, now) >= self._times.template_stability
            if group_id and is_schedulable and stable and not has_taint(node, TO_BE_DELETED_TAINT):
                cache[group_id] = node_groups.as_template(node, group_id), expires_at
        snapshot.templates = {}
        for group in groups:
            template = cache[group.id][0] if group.id in cache else self.provider_template(group.id)
            if template is None:
                group_nodes = [n for n in snapshot.nodes if snapshot.group_of_node.get(objects.name(n)) == group.id]
                template = node_groups.as_template(group_nodes[0], group.id) if group_nodes else None
            if template is not None:
                snapshot.templates[group.id] = template

    def provider_template(self, group_id: str) -> JsonObject | None:
        """Return the provider's template for a group, or None if there is none or the call fails."""
        try:
            template = self._provider.template(group_id)
        except CallError as error:
            self.add_journal_entry("TemplateFailed", group_id, str(error))
            return None
        return node_groups.as_template(template, group_id) if template is not None else None

    def _build_group_states(self, snapshot: ClusterSnapshot, groups: Sequence[NodeGroup]) -> None:
        """Record each group's nodes, its instances that have no Node yet, and how many more nodes to expect."""
        snapshot.group_states = {}
        now = self._clock.monotonic()
        still_unregistered: set[str] = set()
        for group in groups:
            group_state = self._read_target_and_classify_nodes(snapshot, group)
            snapshot.group_states[group.id] = group_state
            instances = self._instances(group.id)
            group_state.failed_instances = [instance for instance in instances if instance.error]
            for instance in node_groups.unregistered_instances(instances, snapshot.nodes):
                # The result is unused. The real autoscaler makes this call, so the provider must handle it.
                self.group_of(fake_node(instance.id, reason="unregistered"))
                still_unregistered.add(instance.id)
                since = self._state.unregistered_since.setdefault(instance.id, now)
                if now - since > group_state.options.provision_time:
                    group_state.overdue.append(instance)
                else:
                    group_state.unregistered.append(instance)
            group_state.upcoming = max(0, group_state.missing_node_count())
            has_active_request = group.id in self._state.scale_up_requests and not self._state.is_backed_off(
                group.id, now
            )
            # Some releases expect missing nodes to arrive only during a scale-up that they requested.
            if self._options.generation.needs_request_for_upcoming and not has_active_request:
                group_state.upcoming = 0
        for instance_id in set(self._state.unregistered_since) - still_unregistered:
            del self._state.unregistered_since[instance_id]

    def _read_target_and_classify_nodes(self, snapshot: ClusterSnapshot, group: NodeGroup) -> GroupState:
        """Return a new state with the group's target size, options and nodes. The caller adds the instances."""
        try:
            target = self._provider.target_size(group.id)
            options = self._provider.group_options(group.id)
        except CallError as error:
            self._state.unneeded_since.clear()  # Restart the scale-down timers of all nodes.
            raise IterationAbortedError(str(error)) from error
        group_state = GroupState(group, target, options)
        for node in snapshot.nodes:
            if snapshot.group_of_node.get(objects.name(node)) == group.id:
                group_state.add(node, self._readiness(snapshot, node, options.startup_time))
        return group_state

    def is_cluster_healthy(self, snapshot: ClusterSnapshot) -> bool:
        """Return whether few enough nodes of the whole cluster are unready to scale at all."""
        nodes = [self._readiness(snapshot, node, self._times.max_node_startup_time) for node in snapshot.nodes]
        options = self._options
        return node_groups.is_cluster_healthy(nodes, options.ok_total_unready, options.max_total_unready_percentage)

    def _readiness(self, snapshot: ClusterSnapshot, node: JsonObject, startup_time: float) -> node_groups.Readiness:
        ready = snapshot.ready.get(objects.name(node), False)
        return node_groups.readiness(node, self._options.generation, startup_time, ready=ready, now=self._clock.now())

    def _instances(self, group_id: str) -> list[InstanceInfo]:
        if group_id in self._state.scale_up_requests:
            self._state.instances.pop(group_id, None)  # Bypass the cache during a scale-up.
        if group_id not in self._state.instances:
            try:
                self._state.instances[group_id] = self._provider.instances(group_id)
            except CallError as error:
                self._state.unneeded_since.clear()  # Restart the scale-down timers of all nodes.
                raise IterationAbortedError(str(error)) from error
        return self._state.instances[group_id]
