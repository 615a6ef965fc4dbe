import pytest

from homelab_api.meta import format_time
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.webhook.claims import NO_DEADLINE_WARNING, SCALE_DOWN_WARNING, ClaimValidator
from homelab_autoscaler.webhook.slots import GroupValidator, SlotValidator


def review(obj, operation="CREATE", old=None, subresource=""):
    return AdmissionRequest(
        uid="1",
        operation=operation,
        namespace="lab",
        name=obj.name if obj else old.name,
        user="alice",
        subresource=subresource,
        object=obj.to_json() if obj else None,
        old_object=old.to_json() if old else None,
    )


def claim_admission(make, *claims, slot=True):
    return ClaimValidator(
        lambda ns, n: make.slot(n) if slot else None,
        lambda ns, n: claims,
        lambda ns, n: None,
        lambda: make.at(0),
    )


def causes(decision):
    return {cause.path: cause.message for cause in decision.causes}


def test_second_active_claim_is_denied_with_the_command_that_joins_the_first(make):
    decision = claim_admission(make, make.claim("worker-01-7f4b9c", phase="booting"))(review(make.claim("second")))
    assert not decision.allowed
    assert causes(decision)["spec.slotRef"] == (
        'Forbidden: slot "worker-01" already has an active NodeClaim. A slot can have only one. To add your request '
        "to that claim, run `homelab-autoscaler on worker-01`"
    )


@pytest.mark.parametrize("reason", ["Expired", "DeletedByHand"])
@pytest.mark.parametrize(("job", "allowed"), [("", True), ("worker-01-shutdown-1", False)])
def test_claim_for_released_machine_is_allowed_until_its_shutdown_job_exists(make, reason, job, allowed):
    released = make.claim("old", phase="ready", committed=True, deleting=True)
    released.metadata.annotations["infra.homecluster.dev/end-reason"] = reason
    released = released.model_copy(update={"status": released.status.model_copy(update={"shutdown_job_name": job})})
    assert claim_admission(make, released)(review(make.claim("next"))).allowed is allowed


def test_claim_is_allowed_after_previous_claim_ended(make):
    ended = make.claim("old", phase="failed", reason="DeadlineExceeded", committed=True)
    assert claim_admission(make, ended)(review(make.claim("next"))).allowed


@pytest.mark.parametrize(("operation", "subresource"), [("DELETE", ""), ("UPDATE", "status"), ("UPDATE", "")])
def test_claim_updates_and_deletes_are_always_allowed(make, operation, subresource):
    admission = claim_admission(make, make.claim("other", phase="ready"), slot=False)
    old = make.claim("mine", phase="ready")
    new = None if operation == "DELETE" else make.claim("mine", phase="failed")
    assert admission(review(new, operation, old, subresource=subresource)).allowed


def test_claim_for_missing_slot_is_denied(make):
    decision = claim_admission(make, slot=False)(review(make.claim(slot="worker-99")))
    assert causes(decision) == {
        "spec.slotRef": (
            'Not found: slot "worker-99" does not exist in namespace "lab". Run `homelab-autoscaler status` to list '
            "the slots"
        )
    }


@pytest.mark.parametrize(("requested_by", "warns"), [("alex", True), (None, True), ("cluster-autoscaler", False)])
def test_user_is_warned_that_increase_size_allows_a_scale_down(make, requested_by, warns):
    decision = claim_admission(make)(review(make.claim(spec={"requestedBy": requested_by})))
    assert decision.allowed
    assert (SCALE_DOWN_WARNING in decision.warnings) is warns


def test_claim_for_scale_down_or_other_namespace_is_denied(make):
    claim = make.claim(call="DeleteNodes", spec={"slotRef": {"name": "worker-01", "namespace": "other", "uid": "old"}})
    found = causes(claim_admission(make)(review(claim)))
    assert set(found) == {"spec.slotRef.namespace", "spec.request.call"}
    assert '"other"' in found["spec.slotRef.namespace"]
    assert 'Use "lab"' in found["spec.slotRef.namespace"]


def test_unreadable_node_name_can_be_corrected_while_a_claim_is_active(make):
    slot = make.slot("worker-01")
    request = review(slot, "UPDATE", slot)
    del request.old_object["spec"]["kubernetesNodeName"]
    assert slot_admission(make, claims=[make.claim(phase="ready")])(request).allowed


def test_claim_without_deadline_is_allowed_with_warning(make):
    assert list(claim_admission(make)(review(make.claim(call="Manual"))).warnings) == [NO_DEADLINE_WARNING]
    with_deadline = make.claim(call="Manual", spec={"deadlineAt": "2026-03-04T09:50:25Z"})
    assert not claim_admission(make)(review(with_deadline)).warnings


def test_claim_with_a_past_deadline_is_allowed_with_warning(make):
    decision = claim_admission(make)(review(make.claim(call="Manual", spec={"deadlineAt": "2020-01-01T00:00:00Z"})))
    assert decision.allowed
    assert '"2020-01-01T00:00:00Z" has passed' in decision.warnings[0]


@pytest.mark.parametrize(("seconds_ahead", "allowed"), [(-60, False), (0, False), (60, True)])
def test_already_expired_claim_is_denied_with_current_time(make, seconds_ahead, allowed):
    until = format_time(make.at(seconds_ahead))
    claim = make.claim(call="Manual", spec={"expiresAt": until, "deadlineAt": "2026-03-04T19:00:00Z"})
    decision = claim_admission(make)(review(claim))
    assert decision.allowed is allowed
    if not allowed:
        assert causes(decision)["spec.expiresAt"] == (
            f'Invalid value: "{until}": must be in the future (the current time is {format_time(make.at(0))}). Omit '
            "the field to keep the claim until you delete it"
        )


def slot_admission(make, slots=(), claims=(), policy=None, *, group=True):
    found = (make.group() if group is True else group) or None
    return SlotValidator(
        lambda ns, n: found, lambda node: slots, lambda ns, n: claims, policy or PodPolicy(), lambda ns, n: False
    )


def test_second_slot_for_same_node_is_denied(make):
    other = make.slot("worker-02", spec={"kubernetesNodeName": "node-worker-01"})
    decision = slot_admission(make, slots=[other])(review(make.slot()))
    assert causes(decision)["spec.kubernetesNodeName"] == (
        'Duplicate value: "node-worker-01" is already used by another slot. A node can have only one slot. Run '
        "`kubectl get nodes.infra.homecluster.dev -A` to find it"
    )


def test_node_name_is_immutable_while_claim_is_active(make):
    renamed = make.slot(spec={"kubernetesNodeName": "node-new"})
    live = slot_admission(make, claims=[make.claim(phase="ready")])(review(renamed, "UPDATE", make.slot()))
    assert "`homelab-autoscaler off worker-01 --wait` first" in causes(live)["spec.kubernetesNodeName"]
    ended = slot_admission(make, claims=[make.claim(phase="failed")])(review(renamed, "UPDATE", make.slot()))
    assert ended.allowed


@pytest.mark.parametrize(("patterns", "allowed"), [(("rack-*", "node-worker-0?"), True), (("worker-*",), False)])
def test_node_name_must_match_an_allowed_pattern(make, patterns, allowed):
    lookups = (lambda ns, n: None, lambda node: (), lambda ns, n: ())
    admission = SlotValidator(*lookups, PodPolicy(), lambda ns, n: False, allowed_nodes=patterns)
    assert admission(review(make.slot())).allowed == allowed


def test_node_name_is_immutable_while_machine_is_reclaimed(make):
    admission = SlotValidator(lambda ns, n: None, lambda node: (), lambda ns, n: (), PodPolicy(), lambda ns, n: True)
    renamed = make.slot(spec={"kubernetesNodeName": "another"})
    assert (
        "while the machine is reclaimed"
        in causes(admission(review(renamed, "UPDATE", make.slot())))["spec.kubernetesNodeName"]
    )
    assert admission(review(make.slot(), "UPDATE", make.slot())).allowed


def test_slot_with_unknown_group_is_allowed_with_warning(make):
    decision = slot_admission(make, group=False)(review(make.slot()))
    assert decision.allowed
    assert 'Group "pool" does not exist in namespace "lab"' in decision.warnings[0]


def test_wake_on_lan_slot_is_denied_unless_feature_is_enabled(make):
    power = {"startup": {"wakeOnLan": {"mac": "52:54:00:12:34:56"}}, "shutdown": {"ssh": {}}}
    slot = make.slot(spec={"startupPodSpec": None, "shutdownPodSpec": None, "power": power})
    errors = causes(slot_admission(make)(review(slot)))
    assert "Helm value wakeOnLan.enabled=true" in errors["spec.power.startup.wakeOnLan"]
    assert slot_admission(make, policy=PodPolicy(allow_wake_on_lan=True))(review(slot)).allowed
    # An existing slot must stay editable after Wake-on-LAN is disabled.
    assert slot_admission(make)(review(slot, "UPDATE", slot)).allowed


POLICY = PodPolicy(
    forbidden_service_accounts=frozenset({"homelab-autoscaler"}),
    forbidden_secrets=frozenset({"grpc-ca"}),
    secrets=("bmc-*",),
    images=("registry.lab/power:*", "local"),
)


@pytest.mark.parametrize(
    ("pod", "path", "text"),
    [
        ({"serviceAccount": "homelab-autoscaler"}, "spec.startupPodSpec.serviceAccount", "operator's own"),
        ({"image": "evil"}, "spec.startupPodSpec.image", 'Use one of "registry.lab/power:*"'),
        (
            {"volumes": [{"name": "v", "mountPath": "/v", "secretName": "grpc-ca"}]},
            "spec.startupPodSpec.volumes[0].secretName",
            "belongs to the operator",
        ),
        (
            {"volumes": [{"name": "v", "mountPath": "/v", "secretName": "other"}]},
            "spec.startupPodSpec.volumes[0].secretName",
            'Use one of "bmc-*"',
        ),
    ],
)
def test_slot_with_disallowed_service_account_image_or_secret_is_denied(make, pod, path, text):
    slot = make.slot(spec={"startupPodSpec": {"image": "local", **pod}, "shutdownPodSpec": {"image": "local"}})
    decision = slot_admission(make, policy=POLICY)(review(slot))
    assert text in causes(decision)[path]


def test_slot_that_predates_policy_stays_editable(make):
    old = make.slot(spec={"startupPodSpec": {"image": "old"}, "shutdownPodSpec": {"image": "local"}})
    new = make.slot(
        spec={"startupPodSpec": {"image": "old"}, "shutdownPodSpec": {"image": "local"}, "nodeLabels": {"a": "b"}}
    )
    assert slot_admission(make, policy=POLICY)(review(new, "UPDATE", old)).allowed


def test_update_of_deleting_slot_is_always_allowed(make):
    other = make.slot("worker-02", spec={"kubernetesNodeName": "node-worker-01"})
    deleting = make.slot(metadata={"deletionTimestamp": "2026-03-04T09:00:00Z"})
    assert slot_admission(make, slots=[other])(review(deleting, "UPDATE", make.slot())).allowed


def test_min_size_above_slot_count_gives_warning(make):
    decision = GroupValidator(lambda ns, n: [make.slot()])(review(make.group(minSize=3)))
    assert decision.allowed
    assert "spec.minSize is 3, but the pool has only 1 slots" in decision.warnings[0]


STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}


@pytest.mark.parametrize("is_readiness_taint", [False, True])
def test_taint_to_remove_gives_warning_unless_it_is_a_readiness_taint(make, is_readiness_taint):
    pool = make.group(nodeReadinessTaints=[STARTING] * is_readiness_taint)
    slot = make.slot(spec={"taintsToRemove": [STARTING]})
    for decision in slot_admission(make, group=pool)(review(slot)), GroupValidator(lambda *_: [slot])(review(pool)):
        assert decision.allowed
        assert any(STARTING["key"] in text for text in decision.warnings) != is_readiness_taint


@pytest.mark.parametrize("address", ["10.0.0.300", "[fd00:1]:3493", "ups..lan"])
def test_ups_address_that_can_never_work_is_rejected_unless_it_was_stored(make, address):
    admission, pool = GroupValidator(lambda ns, n: []), make.group(ups={"nut": {"address": address, "name": "ups"}})
    assert f'"{address}" is invalid' in causes(admission(review(pool)))["spec.ups.nut.address"]
    assert admission(review(pool, "UPDATE", pool)).allowed


def test_slot_cannot_add_readiness_taint_of_its_pool(make):
    gated_pool = make.group(nodeReadinessTaints=[STARTING])
    slot = make.slot(spec={"nodeTaints": [STARTING | {"value": "x"}]})
    result = causes(slot_admission(make, group=gated_pool)(review(slot)))["spec.nodeTaints[0]"]
    assert '"example.com/starting:NoSchedule" is also in nodeReadinessTaints of Group "pool"' in result
    assert "Remove it from one of the two lists" in result
    other_effect = make.slot(spec={"nodeTaints": [STARTING | {"effect": "NoExecute"}]})
    assert slot_admission(make, group=gated_pool)(review(other_effect)).allowed
    # A slot that already had the taint must stay editable.
    assert slot_admission(make, group=gated_pool)(review(slot, "UPDATE", slot)).allowed


def test_slot_cannot_add_builtin_blocking_taint(make):
    slot = make.slot(spec={"nodeTaints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]})
    result = causes(slot_admission(make)(review(slot)))["spec.nodeTaints[0]"]
    assert '"node.kubernetes.io/not-ready:NoSchedule" is a taint that Kubernetes uses' in result


def test_pool_cannot_add_readiness_taint_that_slot_applies(make):
    slot = make.slot(spec={"nodeTaints": [STARTING]})
    admission = GroupValidator(lambda ns, n: [slot])
    gated_pool = make.group(nodeReadinessTaints=[STARTING])
    result = causes(admission(review(gated_pool, "UPDATE", make.group())))["spec.nodeReadinessTaints"]
    assert '"example.com/starting:NoSchedule" is also in spec.nodeTaints of a slot' in result
    assert admission(review(gated_pool, "UPDATE", gated_pool)).allowed


def test_pool_with_invalid_maintenance_time_zone_is_rejected_unless_it_was_stored(make):
    admission, pool = GroupValidator(lambda ns, n: []), make.group(maintenance={"timezone": "Berlin"})
    result = causes(admission(review(pool)))["spec.maintenance.timezone"]
    assert '"Berlin" is not a known time zone: use "Europe/Berlin"' in result
    assert admission(review(pool, "UPDATE", pool)).allowed


def test_slot_with_different_group_labels_is_rejected(make):
    def slot_with(short):
        return make.slot(metadata={"labels": {"infra.homecluster.dev/group": "pool", "group": short}})

    admission, conflicting = slot_admission(make), slot_with("desk")
    assert admission(review(slot_with("pool"))).allowed
    message = causes(admission(review(conflicting, "UPDATE", make.slot())))["metadata.labels"]
    assert '"infra.homecluster.dev/group: pool" and "group: desk"' in message
    assert "Remove one of them" in message
    # The operator must be able to update the finalizer and annotations of a slot that was stored like this.
    assert admission(review(conflicting, "UPDATE", conflicting)).allowed


@pytest.mark.parametrize(("threshold", "warns"), [("70", True), ("1", False), ("", False), ("half", False)])
def test_threshold_above_one_gives_warning(make, threshold, warns):
    decision = GroupValidator(lambda ns, n: [])(review(make.group(scaleDownUtilizationThreshold=threshold)))
    assert decision.allowed
    assert any('spec.scaleDownUtilizationThreshold is "70"' in text for text in decision.warnings) == warns


def test_pool_without_capacity_gives_warning(make):
    admission = GroupValidator(lambda ns, n: [make.slot()])
    (result,) = admission(review(make.group())).warnings
    assert "cpu and memory capacity" in result
    assert "spec.template.capacity" in result
    (result,) = admission(review(make.group(template={"capacity": {"cpu": "4"}}))).warnings
    assert "the memory capacity" in result
    sized = [make.slot(spec={"nodeCapacity": {"cpu": "4", "memory": "8Gi"}})]
    assert not GroupValidator(lambda ns, n: sized)(review(make.group())).warnings
    assert not admission(review(make.group(template={"capacity": {"cpu": "4", "memory": "8Gi"}}))).warnings


def test_reclaim_pod_spec_warns_that_startup_must_rejoin_cluster(make):
    slot = make.slot(spec={"reclaimPodSpec": {"image": "local"}})
    (result,) = slot_admission(make)(review(slot)).warnings
    assert "rejoins a running machine" in result


def test_slot_kill_patterns_are_validated_like_schedule_patterns(make):
    slot = make.slot(spec={"killIfCommands": ["steam ", "sh"]})
    result = slot_admission(make)(review(slot))
    assert not result.allowed
    assert '"sh" is short' in result.warnings[0]
    assert slot_admission(make)(review(slot, "UPDATE", slot)).allowed


def test_service_account_without_mounted_token_gives_warning(make):
    pod = {"image": "local", "serviceAccount": "power"}
    slot = make.slot(spec={"shutdownPodSpec": pod})
    (result,) = slot_admission(make)(review(slot)).warnings
    assert result.startswith('spec.shutdownPodSpec.serviceAccount: the token of ServiceAccount "power" is not mounted')
    assert "--allowed-service-account=power" in result
    named = PodPolicy(service_accounts=("pow*",))
    assert not slot_admission(make, policy=named)(review(slot)).warnings


def review_outside_window(make, closed, call="Manual"):
    admission = ClaimValidator(lambda ns, n: make.slot(n), lambda ns, n: (), lambda ns, n: closed, lambda: make.at(0))
    return admission(review(make.claim(call=call, spec={"deadlineAt": "2026-03-04T12:00:00Z"})))


def test_claim_outside_schedule_window_is_denied_unless_it_is_manual(make):
    closed = ClosedSchedule(
        'schedule "office" is outside its window; the next window opens 2026-03-05T09:00:00+01:00', make.at(3600)
    )
    decision = review_outside_window(make, closed, "IncreaseSize")
    assert causes(decision) == {
        "spec.slotRef": (
            'Forbidden: slot "worker-01" cannot be claimed: its schedule has no open window. To claim it anyway, '
            'set spec.request.call to "Manual". Run `homelab-autoscaler explain worker-01` for details'
        )
    }
    assert review_outside_window(make, closed).allowed


def test_manual_claim_does_not_override_kill_switch(make):
    killed = ClosedSchedule('the kill switch of schedule "office" is on', None, kill_switch=True)
    decision = review_outside_window(make, killed)
    assert causes(decision) == {
        "spec.slotRef": (
            'Forbidden: slot "worker-01" cannot be claimed: the kill switch of its schedule is on. Run '
            "`homelab-autoscaler explain worker-01` for details"
        )
    }
