"""Recovery from failed scale-ups: timeouts, creation errors, unregistered instances and wrong target sizes.

This is part of the simulated Cluster Autoscaler. The *provision time* is a group's `--max-node-provision-time`: how
long an instance may take to register its node.
"""

from typing import TYPE_CHECKING

from homelab_simulation.autoscaler.context import IterationAbortedError, LoopStep
from homelab_simulation.autoscaler.provider_client import CallError, fake_node

if TYPE_CHECKING:
    from homelab_simulation.autoscaler.context import ClusterSnapshot
    from homelab_simulation.autoscaler.node_groups import GroupState


class RecoveryStep(LoopStep):
    """The step of the loop that handles failures, after reading the cluster and before scaling."""

    def update_scale_up_requests(self, snapshot: ClusterSnapshot) -> None:
        """Drop fulfilled scale-up requests. Drop timed-out ones too, and put their groups in backoff.

        Some releases of Cluster Autoscaler also lower the target size again after a timeout.
        """
        now = self._clock.monotonic()
        for group_id, request in list(self._state.scale_up_requests.items()):
            group_state = snapshot.group_states.get(group_id)
            if group_state is None or group_state.missing_node_count() <= 0:
                del self._state.scale_up_requests[group_id]
                continue
            if now - request.last_increase_at <= group_state.options.provision_time:
                continue
            self.add_journal_entry(
                "ScaleUpTimedOut", group_id, f"{request.increase} asked, {group_state.missing_node_count()} missing"
            )
            self.record_failure(snapshot, group_id, "timed out")
            del self._state.scale_up_requests[group_id]
            if self._options.generation.reverts_timed_out_scale_ups:
                self._revert_scale_up(group_id, request.increase)

    def _revert_scale_up(self, group: str, increase: int) -> None:
        try:
            self._provider.decrease(group, -increase)
        except CallError as error:
            self.add_journal_entry("TakeBackFailed", group, str(error))
        else:
            self.add_journal_entry("TookBack", group, f"-{increase}")

    def handle_new_create_errors(self, snapshot: ClusterSnapshot) -> None:
        """On a new creation error, reduce the group's request and start a backoff, if nodes are still missing.

        Some providers lower the target size as soon as an instance fails. If that was the last missing node, no request
        remains and no backoff starts. The pods may then trigger a scale-up of any group, including the same one.
        """
        for group_state in snapshot.group_states.values():
            newly_failed = [
                instance for instance in group_state.failed_instances if instance.id not in self._state.errors_seen
            ]
            request = self._state.scale_up_requests.get(group_state.id)
            if newly_failed and request is not None and group_state.missing_node_count() > 0:
                code_and_message = newly_failed[0].error or ()
                self.add_journal_entry("ScaleUpFailed", group_state.id, ": ".join(code_and_message))
                request.increase -= len(newly_failed)
                if request.increase <= 0:
                    del self._state.scale_up_requests[group_state.id]
                self.record_failure(snapshot, group_state.id, "create error")
        self._state.errors_seen = {
            instance.id for group_state in snapshot.group_states.values() for instance in group_state.failed_instances
        }

    def remove_long_unregistered(self, snapshot: ClusterSnapshot) -> bool:
        """Delete instances that did not register in time, down to minSize. Return whether any was deleted."""
        removed = False
        for group_state in snapshot.group_states.values():
            if not group_state.overdue:
                continue
            try:
                max_removable = self._provider.target_size(group_state.id) - group_state.group.min_size
                self._provider.group_options(group_state.id)  # Unused, but the real autoscaler makes this call.
                to_delete = group_state.overdue[: max(0, max_removable)]
                if not to_delete:
                    continue
                self._provider.delete(
                    group_state.id, [fake_node(instance.id, reason="unregistered") for instance in to_delete]
                )
            except CallError as error:
                self.add_journal_entry("UnregisteredNotRemoved", group_state.id, str(error))
                return removed
            for instance in to_delete:
                self.add_journal_entry("UnregisteredRemoved", instance.id)
            self._state.instances.pop(group_state.id, None)  # The cached list is out of date.
            removed = True
        return removed

    def delete_failed_instances(self, snapshot: ClusterSnapshot) -> None:
        """Delete the instances with creation errors. This repeats in every iteration until they are gone."""
        for group_state in snapshot.group_states.values():
            if group_state.failed_instances:
                self._delete_failed(group_state)

    def _delete_failed(self, group_state: GroupState) -> None:
        to_delete = group_state.failed_instances
        reason = "create-error"
        try:
            if self._provider.group_options(group_state.id).zero_or_max:
                # The group scales only as a whole, so delete its healthy instances too.
                to_delete = self._provider.instances(group_state.id)
                reason = ""  # Not all of them failed, so the placeholder nodes get no reason annotation.
            self._provider.delete(group_state.id, [fake_node(instance.id, reason) for instance in to_delete])
        except CallError as error:
            self.add_journal_entry("CreateErrorNotCleaned", group_state.id, str(error))
        else:
            self._state.instances.pop(group_state.id, None)  # The cached list is out of date.

    def fix_target_sizes(self, snapshot: ClusterSnapshot) -> None:
        """Lower a target size that has exceeded the group's nodes and instances for the whole provision time.

        A group with neither nodes nor unregistered instances is never corrected.

        Raises:
            IterationAbortedError: A correction was attempted, which ends the iteration.
        """
        now = self._clock.monotonic()
        for group_state in snapshot.group_states.values():
            node_count = len(group_state.registered) + len(group_state.being_deleted)
            unregistered = len(group_state.unregistered) + len(group_state.overdue)
            difference = node_count - group_state.target  # Negative if the target is too high, as `decrease` expects.
            is_empty = node_count == 0 and unregistered == 0
            if group_state.target <= node_count + unregistered or is_empty:
                self._state.mismatch_since.pop(group_state.id, None)
                continue
            previous_difference, since = self._state.mismatch_since.get(group_state.id, (difference, now))
            if previous_difference != difference:
                since = now
            self._state.mismatch_since[group_state.id] = (difference, since)
            if now - since <= group_state.options.provision_time:
                continue
            try:
                self._provider.decrease(group_state.id, difference)
            except CallError as error:
                self.add_journal_entry("SizeNotFixed", group_state.id, str(error))
            else:
                self.add_journal_entry("SizeFixed", group_state.id, str(difference))
            raise IterationAbortedError(f"corrected the target size of {group_state.id} by {difference}")
