import pytest


@pytest.mark.exhaustive
def test_pending_pods_scale_up_and_idle_machines_scale_down(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group(slots=3)
    pods = [env.pod(), env.pod()]
    env.until(lambda: env.running() == sorted(pods))
    assert len(env.requested_slots()) == 2
    assert [entry.text for entry in env.journal("ScaledUp")] == ["+2"]
    env.cluster.pods_by_name.clear()
    env.until(lambda: not env.requested_slots() and not env.ready_nodes())
    assert env.claims() == []
    assert len(env.journal("NodeDeleted")) == 2
