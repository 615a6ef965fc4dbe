"""Property test that compares the garbage collector with a simple model on random ownership graphs."""

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kube_sandbox.apimachinery.resources import CONFIG_MAPS, path
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.testing.world import World, run_scenario

SIZE = 7


@st.composite
def ownership_graphs(draw):
    """Draw an acyclic ownership graph, blockOwnerDeletion flags and a list of deletions."""
    owners = [draw(st.sets(st.integers(0, max(index - 1, 0)), max_size=2)) if index else set() for index in range(SIZE)]
    blocking = draw(st.lists(st.booleans(), min_size=SIZE, max_size=SIZE))
    policies = st.sampled_from(["Background", "Foreground", "Orphan"])
    deletes = draw(st.lists(st.tuples(st.integers(0, SIZE - 1), policies), min_size=1, max_size=4))
    return owners, blocking, deletes


def expected_survivors(owners, deletes):
    """Return the objects that should survive: those with a remaining owner, without owners, or orphaned."""
    owners = {index: set(found) for index, found in enumerate(owners)}
    for victim, policy in deletes:
        if victim not in owners:
            continue
        if policy == "Orphan":
            for found in owners.values():
                found.discard(victim)
        del owners[victim]
        while True:
            dead = [index for index, found in owners.items() if found and not (found & set(owners))]
            if not dead:
                break
            for index in dead:
                del owners[index]
        # References to deleted owners are dropped while another owner remains.
        owners = {index: found & set(owners) for index, found in owners.items()}
    return set(owners)


@pytest.mark.exhaustive
@settings(max_examples=25, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(ownership_graphs())
def test_garbage_collector_matches_model(graph):
    owners, blocking, deletes = graph

    async def scenario(world):
        made = []
        for index, found in enumerate(owners):
            references = [
                {
                    "apiVersion": "v1",
                    "kind": "ConfigMap",
                    "name": f"o{owner}",
                    "uid": made[owner]["metadata"]["uid"],
                    "blockOwnerDeletion": blocking[index],
                }
                for owner in sorted(found)
            ]
            body = {"metadata": {"name": f"o{index}", "ownerReferences": references}}
            made.append(await world.create(CONFIG_MAPS, body))
        done = []
        for victim, policy in deletes:
            done.append((victim, policy))
            try:
                await world.admin.delete(path(CONFIG_MAPS, "default", f"o{victim}"), {"propagationPolicy": policy})
            except ApiStatusError as error:
                if error.code != 404:
                    raise
            survivors = {f"o{index}" for index in expected_survivors(owners, done)}

            async def settled(survivors=survivors):
                return {item["metadata"]["name"] for item in await world.items(CONFIG_MAPS)} == survivors

            await world.eventually(settled, f"{sorted(survivors)} are left after {done}", within=20)
            await world.advance(1)
        assert await settled(), "and they stay"

    run_scenario(scenario, World(ControlPlaneOptions(simulators=SimulatorOptions(scheduler=False, host_node=False))))
