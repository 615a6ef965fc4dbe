"""Fuzz functions for the input of the operator and the reclaim agent. `fuzz_table.py` lists them."""

import importlib
import re
import ssl
import tempfile
from contextlib import suppress
from datetime import UTC, timedelta
from functools import cache
from pathlib import Path

import orjson
from fuzz_target import assert_short
from harness.builders import NOW, Builders
from memory_store import MemoryStore
from provider_harness import MemoryCache
from virtual.cluster import VirtualClock

from homelab_api import names
from homelab_api.core import CoreNode, Job, Lease, Pod, Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import ObjectMeta, format_duration, format_time, parse_duration
from homelab_api.quantity import parse_quantity
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.names import parse_claim_provider_id
from homelab_autoscaler.lifecycle.jobs.pod_problems import problem_from_status
from homelab_autoscaler.lifecycle.rules.annotation_repair import find_repairs
from homelab_autoscaler.lifecycle.status.invalid_annotations import invalid_annotation_condition
from homelab_autoscaler.lifecycle.status.observed_power import stable_message
from homelab_autoscaler.notifications.notification import NotificationFormat
from homelab_autoscaler.notifications.receiver import NotificationReceiver
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.service import CloudProviderService
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.reclaim.agent import procfs
from homelab_autoscaler.reclaim.agent.config import parse_config
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
from homelab_autoscaler.runtime import errors
from homelab_autoscaler.runtime.certs import CertificateError, pki
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model
from homelab_autoscaler.runtime.server_clock import ServerClock
from homelab_autoscaler.runtime.webhook import server
from homelab_autoscaler.runtime.webhook.admission import UnreadableObjectError, deny, read_review, write_review
from homelab_autoscaler.schedule.backend.capi.node import applied_taints
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.parser import parse_override
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.job_identity import identify_job
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.probe_record import ProbeRecord
from homelab_autoscaler.slot.reclaim_request import read_reclaim_request
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.remembered_node import RememberedNode
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.webhook.claims import ClaimValidator
from homelab_autoscaler.webhook.reclaims import ReclaimValidator
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator
from homelab_autoscaler.webhook.slots import GroupValidator, SlotValidator
from kube_sandbox.clock import ManualSandboxClock

ROOT = Path(__file__).parents[2]
KINDS = (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job, Lease, Pod, Secret)
RPCS = list(pb.DESCRIPTOR.services_by_name["CloudProvider"].methods)
CA = pki.create_ca("ca", NOW, timedelta(days=10))
CERTIFICATE = pki.issue_server_certificate(CA, ["operator.example", "127.0.0.1"], NOW, timedelta(days=1))
_ANNOTATIONS = [key for name, key in vars(names).items() if name.startswith("ANNOTATION_")]
_LONGEST = timedelta(days=292 * 365)
_SETTINGS = Settings()
make = Builders()


def text_of(data):
    """Decode an input. Text from the API server is always valid UTF-8."""
    return data.decode(errors="replace")


def _clock():
    return VirtualClock(ManualSandboxClock(NOW))


def duration(data):
    value = parse_duration(text_of(data))
    assert NOW - value <= NOW + value
    assert abs(parse_duration(format_duration(value)) - value) < timedelta(milliseconds=1)


def quantity(data):
    assert abs(float(parse_quantity(text_of(data)))) < float("inf")


def timestamp(data):
    value = ObjectMeta.model_validate({"creationTimestamp": text_of(data)}).creation_timestamp
    assert (value - _LONGEST).astimezone(UTC) < (value + _LONGEST).astimezone(UTC)
    assert ObjectMeta.model_validate({"creationTimestamp": format_time(value)}).creation_timestamp == value


class WrongTypeError(Exception):
    """The input is not JSON with the types that the CRD requires."""


def schedule(data):
    try:
        machine = ScheduledMachine.from_json({"metadata": {"name": "m"}, "spec": orjson.loads(data)})
    except ValueError as error:
        raise WrongTypeError from error
    assert_short(*(str(error) for error in evaluate_schedule(machine, NOW).errors))


def annotations(data):
    """Give every annotation of every object the same value."""
    values = dict.fromkeys(
        [*_ANNOTATIONS, *record_types(), ANNOTATION_APPLIED_TAINTS, ANNOTATION_OVERRIDE], text_of(data)
    )
    values |= {names.ANNOTATION_RECLAIM_REQUESTED: "true"}
    del values[names.ANNOTATION_ABANDON]  # Its condition would hide the checks of the others.
    slot, claim, node = (
        make.slot(metadata={"annotations": values}),
        make.claim(annotations=values),
        make.node(annotations=values),
    )
    group = Group.from_json({"metadata": {"name": "pool", "annotations": values}, "spec": {}})
    snapshot = make.snapshot(claim, slot=slot, node=node, group=group)
    lock, freeze, request = read_lock(slot), find_active_freeze(group, NOW), read_reclaim_request(node)
    lock.expires_at(NOW, 60, 3600)
    assert_short(lock.describe(), invalid_annotation_condition(snapshot).message, freeze.message if freeze else "")
    assert_short(request.reason, request.identity if request.has_timestamp else "")
    assert_short(*find_repairs(snapshot, _SETTINGS).values())
    assert_short(*(repr(taint) for taint in applied_taints(node)), repr(parse_override(values)))
    pause, shutdowns = PausedTimers.read(claim), ShutdownProgress.read(slot)
    assert_short(repr(pause and pause.deadline), repr(Boot.read(slot)))
    assert_short(shutdowns.job_name, shutdowns.claim_uid, Boot.read(slot).command.error)
    assert ShutdownProgress.parse(shutdowns.serialize()) is not None
    for record_type in (Boot, PowerTest, ProbeRecord):
        assert_short(repr(record_type.read(slot)))
    for record_type in record_types().values():
        if (record := record_type.read(slot)) is not None:
            record.serialize().encode()
    if (remembered := RememberedNode.read(slot)) is not None:
        remembered.bounded().serialize()


def api_response(data):
    """Read the input as one object, as a streamed list item and as a watch event."""
    kind = next((kind for kind in KINDS if f'"{kind.__name__}"'.encode() in data), Pod)
    listed = parse_document(kind, b'{"items":[', [data, b"]}"], "items").get("items")
    event = parse_document(kind, b'{"type":"ADDED","object":%s}' % data, envelope="object")
    for body in (parse_document(kind, data), *listed[:2], event.get("object")):
        if isinstance(body, dict) and (obj := to_model(kind, body)) is not None:
            orjson.dumps(obj.to_json())
            assert_short(obj.unreadable_reason)
            if isinstance(obj, Job):
                identify_job(obj)


def api_error(data):
    """The first line is the value of the Date and Retry-After headers. The rest is the body."""
    header, _, body = data.partition(b"\n")
    clock = ServerClock(_clock())
    clock.observe_date(header.decode("latin-1"), clock.monotonic())
    assert clock.now() - _LONGEST < clock.now() + _LONGEST
    error = errors.from_reply(429, body, {"retry-after": header.decode("latin-1")}, NOW)
    errors.is_too_large_resource_version(error)
    assert NOW + timedelta(seconds=error.retry_after or 0) >= NOW


def admission_review(data):
    if server._count_tokens(data) > server.TOKEN_LIMIT:
        assert_short(server._deny_unread("/", data, "it is too large").body.decode())
        return
    request = read_review(data)
    slot, group, policy = make.slot(), make.group(), PodPolicy(("default",), ("bmc-*",), ("registry.example/*",))
    validators = {
        "NodeClaim": ClaimValidator(lambda *_: slot, _find_nothing, lambda *_: None, lambda: NOW),
        "Group": GroupValidator(lambda *_: [slot]),
        "NodeReclaim": ReclaimValidator(lambda *_: slot),
        "ScheduledMachine": ScheduledMachineValidator(lambda *_: slot, _find_nothing),
    }
    slot_validator = SlotValidator(lambda *_: group, _find_nothing, _find_nothing, policy, lambda *_: False)
    try:
        decision = validators.get(request.kind, slot_validator)(request)
    except UnreadableObjectError as error:
        decision = deny(str(error), *error.causes)
    response = orjson.loads(write_review(request.uid, decision))["response"]
    assert_short(response.get("status", {}).get("message", ""), *response.get("warnings", ()))


def _find_nothing(*_):
    return ()


class CallRejectedError(Exception):
    """The provider answered a call with an error code other than INTERNAL."""


class _CallContext:
    def is_active(self):
        return True

    def time_remaining(self):
        return 5.0

    def abort(self, code, message):
        assert code.name != "INTERNAL", message
        raise CallRejectedError(message)


def grpc_request(data):
    """The first byte selects the method. The rest is its request."""
    method = RPCS[int.from_bytes(data[:1]) % len(RPCS)]
    request = getattr(pb, method.input_type.name).FromString(data[1:])
    clock = _clock()
    store = MemoryStore(clock)
    pricing = {"pricing": {"hourlyRate": "0.1", "podRate": "0.01"}, "nodeCapacity": {"cpu": "4", "memory": "8Gi"}}
    for obj in (make.group(scaleDownUnneededTime="5m"), make.slot(spec=pricing)):
        store.create(obj)
    state = PoolState(store, MemoryCache(store), clock, _SETTINGS, "lab")
    scaler = Scaler(store, state, clock, _SETTINGS)
    service = CloudProviderService(store, state, scaler, _provider_metrics(), None, clock=clock)
    getattr(service, method.name)(request, _CallContext()).SerializeToString()


_provider_metrics = cache(ProviderMetrics)


def termination_message(data):
    text = text_of(data)
    for reason in ("Error", "StartError"):
        state = {"terminated": {"exitCode": 1, "reason": reason, "message": text}}
        assert_short(problem_from_status(Pod.from_json({"status": {"containerStatuses": [{"state": state}]}})))
    assert_short(PowerResult.parse(text).describe(0))
    stable_message(text, "")


def identifier(data):
    text = text_of(data)
    parse_claim_provider_id(text)
    list(PodPolicy(images=("*a*b*c*[0-9]*z",)).violations(make.slot(spec={"startupPodSpec": {"image": text}})))
    NotificationReceiver(lambda: text, next(iter(NotificationFormat)))


def regular_expressions(data):
    """Match every regular expression that is a module constant, such as those for HTTP headers."""
    text = text_of(data)
    for pattern in _patterns():
        pattern.fullmatch(text if isinstance(pattern.pattern, str) else data)


@cache
def _patterns():
    sources = [path for path in (ROOT / "homelab_autoscaler").rglob("*.py") if b"re.compile(" in path.read_bytes()]
    modules = [importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts)) for path in sources]
    return [value for module in modules for value in vars(module).values() if isinstance(value, re.Pattern)]


def certificate(data):
    """The input is a certificate as DER or PEM, and also a private key."""
    pem = data if data.startswith(b"-----") else ssl.DER_cert_to_PEM_cert(data).encode()
    for pair in (pki.KeyPair(pem, CERTIFICATE.key), pki.KeyPair(CERTIFICATE.certificate, data)):
        with suppress(CertificateError):
            pki.renewal_reason(pair, CA, NOW, hosts=["operator.example"])
    pair = pki.KeyPair(pem, b"")
    assert pair.is_signed_by(pair) in {True, False}
    _ = pair.renew_at, pair.is_valid_at(NOW), pair.names(), pair.common_name


def agent_config(data):
    parse_config(text_of(data))


def process(data):
    """A process chooses its own name, command line and cgroup path. The kernel formats the rest."""
    files = {"comm": data[:15] + b"\n", "cmdline": data, "cgroup": b"0::/" + data + b"\n"}
    files["stat"] = b"7 (%s) S 1 7 7 0 -1 4194560 0 0\n" % data[:15]
    with tempfile.TemporaryDirectory() as proc:
        Path(proc, "7").mkdir()
        for name, content in files.items():
            Path(proc, "7", name).write_bytes(content)
        assert procfs.read_stat(proc, 7) == procfs.ProcessStat(data[:15], 1, alive=True, is_kernel_thread=False)
        ProcessFilter(proc).ignore_reason(7)
        parse_config('match_argv_substrings = ["steam"]').match(procfs.read_process(proc, 7))
