"""The API server stores numbers, single items and empty keys as users write them, and the webhook explains them."""

import json

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.util.last_applied import LAST_APPLIED
from homelab_autoscaler.views.spec_notes import spec_notes
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator, validate_time_based_schedule
from homelab_autoscaler.webhook.slots import GroupValidator
from kube_sandbox.apimachinery.status import ApiStatusError

SLOT = {"kubernetesNodeName": "a", "startupPodSpec": {"image": "a"}, "shutdownPodSpec": {"image": "a"}}
QUERY = {"query": "price", "activeWhen": "Below"}
PROVIDER = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "TimeBasedSpotSchedule", "name": "a"}
validate_group = GroupValidator(lambda *_: [])
validate_schedule = ScheduledMachineValidator(lambda *_: None, lambda *_: [])


@pytest.fixture
def store(api, collection_path):
    def store(kind, spec, name="a", **metadata):
        head = {"apiVersion": kind.resource.api_version, "kind": kind.resource.kind}
        return api.create(collection_path(kind), {**head, "metadata": {"name": name, **metadata}, "spec": spec})

    return store


def review(validate, body, old=None):
    return validate(AdmissionRequest(uid="1", operation="UPDATE" if old else "CREATE", object=body, old_object=old))


@pytest.mark.parametrize(
    ("price", "text"), [(0.32, "0.32"), ("0.320", "0.320"), (25, "25"), (1e-5, "0.00001"), (1 / 3, "0.333333333")]
)
def test_price_can_be_a_number_or_text(store, price, text):
    stored = store(Group, {"energy": {"pricePerKWh": price, "currency": "EUR"}})
    assert Group.from_json(stored).spec.energy.price_per_kwh == text


@pytest.mark.parametrize("price", ["0,32", "", -1, 1e9, True, [], [1], {}, {"a": 1}])
def test_other_prices_are_rejected_without_the_webhook(store, price):
    with pytest.raises(ApiStatusError, match=r"such as 0\.32" if price == "0,32" else "pricePerKWh"):
        store(Group, {"energy": {"pricePerKWh": price, "currency": "EUR"}})


@pytest.mark.parametrize("tariff", [{"pricePerKWh": 0}, {"currency": "EUR"}])
def test_price_and_currency_need_each_other(store, tariff):
    assert "set both" in review(validate_group, store(Group, {"energy": tariff})).text


def test_other_numbers_need_no_quotes_and_can_have_fractions(store):
    group = store(Group, {"scaleDownUtilizationThreshold": 0.5, "template": {"capacity": {"cpu": 8}}})
    slot = store(Node, SLOT | {"watts": {"idle": 7, "max": 9.5, "standby": 1.5}, "pricing": {"hourlyRate": 0.01}})
    query = store(PrometheusSpotSchedule, QUERY | {"threshold": -0.15, "hysteresis": 2})

    group, slot = Group.from_json(group).spec, Node.from_json(slot).spec
    query = PrometheusSpotSchedule.from_json(query).spec
    assert (group.scale_down_utilization_threshold, group.template.capacity) == ("0.5", {"cpu": "8"})
    assert json.dumps(slot.watts.to_json()) == '{"idle": 7, "max": 9.5, "standby": 1.5}'
    assert (slot.pricing.hourly_rate, query.threshold, query.hysteresis) == ("0.01", "-0.15", "2")


@pytest.mark.parametrize("hysteresis", [-1, "-1"])
def test_negative_hysteresis_is_rejected(store, hysteresis):
    with pytest.raises(ApiStatusError, match=r"spec\.hysteresis"):
        store(PrometheusSpotSchedule, QUERY | {"threshold": 1, "hysteresis": hysteresis})


@pytest.mark.parametrize("hours", [[9], 9, "9", ["9"]])
def test_hours_and_days_need_no_quotes_or_brackets(store, hours):
    stored = store(TimeBasedSpotSchedule, {"daysOfWeek": "mon-fri", "hoursOfDay": hours, "timezone": "UTC"})

    spec, decision = TimeBasedSpotSchedule.from_json(stored).spec, review(validate_time_based_schedule, stored)
    assert (spec.days_of_week, spec.hours_of_day) == (["mon-fri"], ["9"])
    assert (decision.allowed, decision.warnings) == (True, ())


@pytest.mark.parametrize(
    ("schedule", "message"),
    [
        ({"daysOfWeek": "mon", "hoursOfDay": 9.5}, '"9.5" is not an hour'),
        ({"daysOfWeek": {"mon": True}, "hoursOfDay": 9}, "is not a day"),
        (PROVIDER | {"hoursOfDay": [9]}, "cannot be combined with a schedule provider"),
    ],
)
def test_webhook_rejects_what_a_field_without_a_type_lets_through(store, schedule, message):
    stored = store(ScheduledMachine, {"slotRef": {"name": "a"}, "schedule": schedule})
    assert message in review(validate_schedule, stored).text


def test_reversed_hours_and_missing_time_zone_are_reported_once_by_the_webhook_and_always_by_status(store):
    schedule = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-5"]}
    stored = store(ScheduledMachine, {"slotRef": {"name": "a"}, "schedule": schedule}, name="office")

    _missing_slot, hours, zone = review(validate_schedule, stored).warnings
    assert "21 hours" in hours
    assert "in UTC" in zone
    assert len(review(validate_schedule, stored, old=stored).warnings) == 1
    schedules = [ScheduledMachine.from_json(stored)]
    notes = spec_notes([], [Node.from_json(store(Node, SLOT))], schedules)
    assert notes == [f"ScheduledMachine office: {hours}.", f"ScheduledMachine office: {zone}."]
    assert spec_notes([], [], schedules) == []


def test_empty_keys_leave_their_features_off_and_are_reported(store):
    created = store(Group, {"wakeOnDemand": None, "maintenance": {"windows": [{"from": "02:00", "to": "04:00"}]}})
    updated = store(Group, {}, "b", annotations={LAST_APPLIED: json.dumps({"spec": {"wakeOnDemand": None}})})
    slot = Node.from_json(store(Node, SLOT | {"activityCheck": None, "wakeOnConnection": None}))
    groups = [Group.from_json(body) for body in (created, updated, store(Group, {}, "c"))]

    assert [group.spec.wake_on_demand for group in groups] == [None] * 3
    assert any("wake on demand is off" in text for text in review(validate_group, created).warnings)
    assert [note.partition(", so")[0] for note in spec_notes(groups, [slot])] == [
        "pool a, pool b: spec.wakeOnDemand is empty",
        "pool a: spec.maintenance.timezone is not set",
        "slot a: spec.wakeOnConnection is empty",
        "slot a: spec.activityCheck is empty",
    ]
