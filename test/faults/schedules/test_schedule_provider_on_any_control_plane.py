"""A third-party schedule provider with the full operator in real time, on an embedded or real API server."""

import pytest
from capi.backend_harness import capi_cluster_body, scheduled_machine_body
from harness.cluster import HarnessCluster
from harness.manager import LEASE_NAME
from harness.schedule import SCHEDULE_NAME, ScheduleClient
from harness.schedule_provider import NOT_READY, PLURAL, REFERENCE, ThirdPartyProvider
from harness.single_machine import SingleMachineHarness

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import ResourceInfo
from homelab_autoscaler.runtime import KindNotServedError
from homelab_autoscaler.schedule.backend.capi.discovery import model_for
from homelab_simulation.clusterapi import ClusterApi

pytestmark = [pytest.mark.faults, pytest.mark.any_control_plane, pytest.mark.timeout(300), pytest.mark.exhaustive]


def model(resource):
    return model_for(ResourceInfo(resource.group, resource.version, resource.kind, resource.plural))


def test_one_provider_drives_both_backends_while_its_crd_is_installed_changed_and_deleted(tmp_path):
    capi = ClusterApi()
    with HarnessCluster(tmp_path, companions=(capi,)) as world, SingleMachineHarness(world, tmp_path) as harness:
        pool, client, namespace = harness.pool, harness.pool.client, harness.pool.namespace
        provider = ThirdPartyProvider(client, namespace)

        def statuses():
            return [client.get(ScheduledMachine, name, namespace).status for name in (SCHEDULE_NAME, "web")]

        def wait_for(reason, phase):
            def states():
                return {(status.spot_schedule and status.spot_schedule.reason, status.phase) for status in statuses()}

            pool.until(f"{reason} in phase {phase}", lambda: states() == {(reason, phase)})

        def machine_uids():
            return [machine.uid for machine in client.list(model(capi.kinds.machine), namespace).items]

        def report_when_served(**status):
            def try_report():
                try:
                    provider.report(**status)
                except KindNotServedError:
                    return False
                return True

            pool.until("the CRD is served", try_report)

        first = harness.manager(cluster_api=True)
        client.create_json(model(capi.kinds.cluster), capi_cluster_body(capi.kinds), namespace)
        body = scheduled_machine_body("web", capi.kinds.version, {"bootSeconds": 1}, schedule=REFERENCE)
        client.create_json(ScheduledMachine, body, namespace)
        ScheduleClient(pool).define(harness.machine, REFERENCE, gracefulShutdownTimeout="0s")
        wait_for("ProviderCRDNotInstalled", "Inactive")

        provider.install()
        report_when_served(active=True)
        wait_for("Resolved", "Active")
        pool.until("both nodes are ready", lambda: harness.is_ready() and pool.is_node_ready("web"))
        created = machine_uids()

        provider.report(active=False, conditions=NOT_READY)
        wait_for("ProviderNotReady", "Active")

        first.kill()
        pool.release_lease(LEASE_NAME)
        second = harness.manager(cluster_api=True)
        provider.delete()
        wait_for("ProviderNotFound", "Active")

        provider.uninstall()
        wait_for("ProviderCRDNotInstalled", "Active")
        assert (harness.commands, machine_uids()) == (["on"], created)

        provider.install()
        report_when_served(active=True)
        wait_for("Resolved", "Active")
        provider.serve_only("v2")
        report_when_served(active=False)
        wait_for("Resolved", "Inactive")
        harness.until_off_and_idle()
        assert (harness.commands, machine_uids()) == (["on", "off"], [])
        written = [write.path for manager in (first, second) for write in manager.injector.writes]
        assert any("scheduledmachines" in path for path in written)
        assert not any(PLURAL in path for path in written)
