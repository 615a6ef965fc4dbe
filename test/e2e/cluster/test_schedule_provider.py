"""The end-to-end scenario in which a schedule provider drives a machine, with the installation's own RBAC."""

import pytest

from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotSchedule
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

# Each wait has its own timeout and error message, so the pytest timeout is disabled.
pytestmark = [pytest.mark.cluster, pytest.mark.timeout(0)]


def test_time_based_provider_powers_a_machine_on_and_off(request, pool, installation, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    resource = TimeBasedSpotSchedule.resource
    type_meta = {"apiVersion": resource.api_version, "kind": resource.kind}
    providers = f"/apis/{resource.api_version}/namespaces/{POOLS_NAMESPACE}/{resource.plural}"
    request.addfinalizer(lambda: cluster.delete(providers))
    spec = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}
    cluster.create(providers, {**type_meta, "metadata": {"name": "always"}, "spec": spec})

    pool.create_schedule(machine, schedule={**type_meta, "name": "always"})
    pool.until_ready(machine)
    cluster.patch(f"{providers}/always", {"spec": {"enabled": False}})

    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()
