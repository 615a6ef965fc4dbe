"""A user who cannot read the operator's namespace still learns that the operator has stopped."""

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.runtime import ForbiddenError

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

WARNING = "Warning: the operator is not running"


@pytest.mark.slow
def test_commands_warn_only_while_the_operator_is_stopped(cluster, pool):
    cluster.start_operator()
    slot = cluster.add_machine(pool, "watched")
    user = cluster.actor("admin-of-a-pool", "homelab-autoscaler-admin")
    commands = (["status"], ["on", slot], ["off", slot], ["auto", slot], ["energy"], ["ups", "status"], ["unfreeze"])
    cluster.plane.eventually(lambda: WARNING not in cluster.command(user, "status"), "the operator is the leader")
    cluster.stop_operator()
    cluster.plane.eventually(lambda: WARNING in cluster.command(user, "status"), "the Lease is released")
    assert [command for command in commands if WARNING not in cluster.command(user, *command)] == []
    with pytest.raises(ForbiddenError):
        user.client.list(Lease)
