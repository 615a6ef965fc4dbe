"""Pod anti-affinity and topology spread, for waking machines and for moving pods."""

import random
from dataclasses import replace

import pytest
from fit_builders import HOSTNAME, anti_affinity, machine, pending, pod, spread

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.demand.pod_fit.choice import choose_machines
from homelab_autoscaler.demand.pod_fit.moves import Destinations
from homelab_autoscaler.demand.pod_fit.rejection import RejectionCause
from homelab_autoscaler.demand.pod_fit.topology import Topology
from homelab_autoscaler.demand.pod_fit.volumes import Storage

WEB = {"labels": {"app": "web"}}
TERMINATING = {**WEB, "deletionTimestamp": "2026-03-04T09:00:00Z"}
ELSEWHERE = {**WEB, "namespace": "other"}
BY_TEAM = {"namespaceSelector": {"matchLabels": {"team": "a"}}}


def node(name, zone=None, cpu=4, *, is_off=False):
    labels = {HOSTNAME: name, **({"zone": zone} if zone else {})}
    taints = [{"key": names.TAINT_UNREACHABLE, "effect": "NoSchedule"}] if is_off else []
    status = {"allocatable": {"cpu": str(cpu), "memory": "64Gi", "pods": "110"}}
    return CoreNode.from_json(
        {"metadata": {"name": name, "labels": labels}, "spec": {"taints": taints}, "status": status}
    )


def web(on, name=None, metadata=WEB, **spec):
    return pod(name or f"web-{on}", metadata=metadata, nodeName=on, **spec)


def replicas(count, **spec):
    return [pending(f"p{number}", metadata=WEB, **spec) for number in range(count)]


def choose(pods, machines, nodes=(), running=(), **options):
    return choose_machines(pods, machines, {}, topology=Topology(nodes, running), **options)


class TestWaking:
    @pytest.mark.parametrize(
        ("constraint", "nodes", "expected"),
        [
            (anti_affinity(), [], "abc"),
            (spread(), [node("small")], "abc"),
            (spread(maxSkew=2), [node("small")], "ab"),
            (spread(), [], "a"),  # The first machine is the only domain.
            (spread(minDomains=3), [], "abc"),
            (spread(), [node("d", is_off=True)], "d"),  # Any other machine could take only one pod.
            (spread(nodeTaintsPolicy="Honor"), [node("d", is_off=True)], "a"),
            (spread(whenUnsatisfiable="ScheduleAnyway"), [node("small")], "a"),
        ],
    )
    def test_three_replicas_wake_their_machines_in_one_plan(self, constraint, nodes, expected):
        choice = choose(replicas(3, **constraint), [machine(name) for name in "abcd"], nodes)
        assert ("".join(sorted(choice.wake)), choice.unplaced) == (expected, {})

    @pytest.mark.parametrize(
        ("own", "running", "expected"),
        [
            (anti_affinity("zone"), web("on"), "far"),
            ({}, web("on", **anti_affinity("zone")), "far"),
            (anti_affinity("zone"), web("on", metadata=TERMINATING), "far"),
            (anti_affinity("zone"), web("on", status={"phase": "Succeeded"}), "near"),
            (anti_affinity("zone"), web("on", metadata=ELSEWHERE), "near"),
            (anti_affinity("zone", namespaces=["other"]), web("on", metadata=ELSEWHERE), "far"),
            (anti_affinity("zone", namespaceSelector={}), web("on", metadata=ELSEWHERE), "far"),
            (anti_affinity("zone", **BY_TEAM), web("on"), "near"),
            (spread("zone"), web("on"), "far"),
            (spread("zone"), web("on", metadata=TERMINATING), "near"),
        ],
    )
    def test_cheaper_machine_is_skipped_if_a_pod_in_its_zone_excludes_it(self, own, running, expected):
        machines = [machine("near", labels={"zone": "a"}), machine("far", cost=9, labels={"zone": "b"})]
        choice = choose(replicas(1, **own), machines, [node("on", "a"), node("empty", "b")], [running])
        assert list(choice.wake) == [expected]

    def test_kept_node_that_holds_the_minimum_at_zero_is_woken(self):
        choice = choose(replicas(1, **spread()), [machine("m")], [node("on"), node("m", is_off=True)], [web("on")])
        assert list(choice.wake) == ["m"]

    def test_pod_on_a_kept_node_counts_once_its_machine_is_on(self):
        nodes = [node("on"), node("m", is_off=True)]
        assert not choose(replicas(1, **spread(nodeTaintsPolicy="Honor")), [machine("m")], nodes, [web("m")]).wake

    def test_pending_pod_without_constraints_avoids_a_pending_pod_that_repels_it(self):
        pods = [pending("db", cpu=2, **anti_affinity()), *replicas(1)]
        assert len(choose(pods, [machine("a"), machine("b")]).wake) == 2

    def test_match_label_keys_leave_out_the_pods_of_another_revision(self):
        new = pending(metadata={"labels": {"app": "web", "rev": "2"}}, **spread("zone", matchLabelKeys=["rev"]))
        nodes = [node("on", "a"), node("empty", "b")]
        assert choose([new], [machine("m", labels={"zone": "a"})], nodes, [web("on")]).wake

    @pytest.mark.parametrize(
        ("constraint", "cause", "text"),
        [
            (anti_affinity("zone"), RejectionCause.ANTI_AFFINITY, "anti-affinity on zone"),
            (spread("zone"), RejectionCause.TOPOLOGY_SPREAD, "maxSkew"),
            (spread("rack"), RejectionCause.LABELS, "no label rack"),
        ],
    )
    def test_excluded_machine_has_a_reason(self, constraint, cause, text):
        machines, nodes = [machine("m", labels={"zone": "a"})], [node("on", "a"), node("empty", "b")]
        choice = choose(replicas(1, **constraint), machines, nodes, [web("on")], explain="apps/p0")
        assert (choice.wake, choice.rejected["m"].cause) == ({}, cause)
        assert text in choice.unplaced["apps/p0"]

    # With the last seeds, two sets of machines alternate, or the first packing is not found again.
    @pytest.mark.parametrize("seed", [*range(30), 663, 908, 1020, 1021, 2138, 4806])
    def test_plan_keeps_its_machines_while_they_boot(self, seed):
        rng = random.Random(seed)
        zones = {f"m{number}": rng.choice("abc") for number in range(rng.randint(2, 6))}
        machines = [machine(m, rng.choice([2, 4, 8]), cost=rng.randrange(3), labels={"zone": zones[m]}) for m in zones]
        nodes = [node("on", "a"), *(node(name, zones[name], is_off=True) for name in zones if rng.random() < 0.4)]
        running = [web("on", f"web-{number}") for number in range(rng.randrange(3))]
        pods = []
        for app in ("web", "db"):
            key = rng.choice([HOSTNAME, "zone"])
            options = [anti_affinity(key, app), spread(key, app), spread(key, app, nodeTaintsPolicy="Honor"), {}]
            spec = {"cpu": rng.randint(1, 3), "metadata": {"labels": {"app": app}}, **rng.choice(options)}
            pods += [pending(f"{app}-{number}-new", **spec) for number in range(rng.randint(1, 4))]
        woken = choose(pods, machines, nodes, running).wake.keys()
        booting = [replace(entry, is_requested=entry.name in woken) for entry in machines]
        choice = choose(pods, booting, nodes, running)
        assert (choice.wake, set(choice.placed.values())) == ({}, woken)


def unplaced(nodes, pods, moved=None):
    """Drain the node "m". All other nodes without a taint are destinations."""
    staying = [entry.name for entry in nodes if not entry.spec.taints]
    evicted = [entry for entry in pods if entry.state.node_name == "m"]
    return Destinations(staying, nodes, pods, Storage()).find_unplaced(moved or evicted, "m", evicted)


class TestMoving:
    def test_replica_with_anti_affinity_moves_only_if_a_third_node_is_free(self):
        pods = [web(name, **anti_affinity()) for name in ("m", "a")]
        assert unplaced([node("m"), node("a"), node("b")], pods) == []
        assert unplaced([node("m"), node("a"), node("b", cpu=0)], pods)[0].obstacle is RejectionCause.ANTI_AFFINITY

    def test_pod_that_lacks_room_is_not_blamed_on_its_constraints(self):
        pods = [web(name, **anti_affinity()) for name in ("m", "a")]
        assert unplaced([node("m"), node("a", cpu=1)], pods)[0].obstacle is None

    def test_replacement_is_not_repelled_by_the_evicted_pod_in_its_zone(self):
        assert unplaced([node("m", "a"), node("a", "a")], [web("m", **anti_affinity("zone"))]) == []

    def test_moved_pods_repel_each_other(self):
        pods = [web("m", name, **anti_affinity("zone")) for name in ("first", "second")]
        (entry,) = unplaced([node("m"), node("a", "a"), node("b", "a")], pods)
        assert entry.pod.name == "second"

    def test_pod_that_is_no_longer_in_the_cluster_is_checked(self):
        assert unplaced([node("m"), node("a")], [web("a", **anti_affinity())], moved=[web("m")])

    def test_drained_node_holds_the_minimum_at_zero_unless_taints_are_honored(self):
        nodes = [node("m"), node("a"), node("off", is_off=True)]
        (entry,) = unplaced(nodes, [web("a"), web("m", **spread())])
        assert (entry.obstacle, entry.fits_if_taints_honored) == (RejectionCause.TOPOLOGY_SPREAD, True)
        assert unplaced(nodes, [web("a"), web("m", **spread(nodeTaintsPolicy="Honor"))]) == []

    def test_honoring_taints_is_not_suggested_if_a_full_node_holds_the_minimum(self):
        (entry,) = unplaced([node("m"), node("a"), node("full", cpu=0)], [web("a"), web("m", **spread())])
        assert (entry.obstacle, entry.fits_if_taints_honored) == (RejectionCause.TOPOLOGY_SPREAD, False)

    def test_negative_namespace_selector_is_assumed_to_match_every_namespace(self):
        not_other = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["other"]}
        moved = web("m", **anti_affinity(namespaceSelector={"matchExpressions": [not_other]}))
        assert unplaced([node("m"), node("a")], [web("a", metadata=ELSEWHERE), moved])

    def test_namespace_selector_with_unknown_labels_is_assumed_to_match(self):
        pods = [web("a", metadata=ELSEWHERE), web("m", **anti_affinity(**BY_TEAM))]
        assert unplaced([node("m"), node("a")], pods)
        assert unplaced([node("m"), node("a"), node("b")], pods) == []


def test_runs_of_a_cron_job_share_a_template_although_their_spread_selects_the_job():
    assert pod(**spread(app="job-1")).state.template == pod(**spread(app="job-2")).state.template
