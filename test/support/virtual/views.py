"""Reads what the web UI and `doctor` show of a cluster on virtual time."""

from dataclasses import replace

from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.web.rendering import render
from homelab_autoscaler.web.source import DataStatus
from virtual.cluster import NAMESPACE


def pool_snapshot(cluster):
    reclaims = tuple(cluster.client.list(NodeReclaim).items)
    return replace(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock), reclaims=reclaims, unread=frozenset())


def web_detail(cluster, name="m"):
    snapshot = pool_snapshot(cluster)
    reader = MachineDetailReader(cluster.client, cluster.clock, cluster.settings, ScheduleStateCache(), ())
    return reader.read(find_machine(snapshot, NAMESPACE, name), snapshot)


def doctor(cluster, name="m"):
    findings = run_checks(read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,))))
    return [f"{one.status} {one.check} {one.message} {one.fix}" for one in findings if name in one.subject.split(", ")]


def machine_page(cluster):
    status = DataStatus(None, (), (), OperatorStatus.RUNNING)
    return str(render("machine", "page", web_detail(cluster), [], status, cluster.time.now(), None))
