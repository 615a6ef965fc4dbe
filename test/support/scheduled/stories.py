"""What happens to a machine of Cluster API, for fault plans: each story in both of its versions."""

from dataclasses import dataclass

import orjson
from lab.stories import Story
from virtual.cluster import at_once

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from scheduled.guarantees import DRAIN, GRACE


@dataclass(frozen=True)
class MachineStory(Story):
    """Its steps take a `PerturbedSite`, and its variant is the version of Cluster API.

    Attributes:
        made: how often bootstrap, infrastructure and Machine are created in all of it.
    """

    made: tuple[int, int, int] = (1, 1, 1)

    @property
    def name(self):
        return f"{self.before.__name__}_{self.tell.__name__}_{self.variant}"


def _window(begin="09:00", end="18:00"):
    return {"windows": [{"from": begin, "to": end}]}


def _declare(site, begin="09:00"):
    site.declare(
        schedule=_window(begin),
        gracefulShutdownTimeout=f"{GRACE}s",
        nodeDrainTimeout=f"{DRAIN}s",
        nodeTaints=[{"key": "example.com/night", "effect": "PreferNoSchedule"}],
    )


def _reach(site, phase):
    site.wait(phase, lambda: site.sm("web").status.phase == phase)


def _gone(site, phase):
    _reach(site, phase)
    site.wait("no part is left", lambda: not site.parts())


def _serves(site):
    site.wait("it serves", lambda: site.serves() and site.watched())


def new(site):
    """Nothing has happened yet."""


def inactive(site):
    _declare(site, "09:01")
    _reach(site, "Inactive")


def booting(site):
    _declare(site)
    site.until("made", site.parts, step=0.1)


def half_made(site):
    refusal = 403, orjson.dumps({"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403})
    site.refuse_by(lambda method, target: refusal if method == "POST" and "/simulatedchassis" in target else None)
    _declare(site)
    _reach(site, "Error")
    assert site.parts() == [site.kinds.bootstrap]


def serving(site):
    _declare(site)
    _serves(site)
    site.pod("work", "web")


def in_grace(site):
    serving(site)
    site.budget("never", {"app": "work"})
    site.schedule("web", schedule=_window("17:00"))
    _reach(site, "ShuttingDown")


def in_drain(site):
    in_grace(site)
    site.wait("cordoned", lambda: site.web.spec.unschedulable)


def terminated(site):
    serving(site)
    killed(site)


def ejecting(site):
    serving(site)
    site.ask()
    site.wait("it is cleared", lambda: site.sm("web").status.phase == "EmergencyRemove", step=0.1)


def disabled(site):
    serving(site)
    reclaimed(site)


def opens(site):
    inactive(site)
    _serves(site)


def fails_half_way(site):
    half_made(site)
    site.refuse_by(lambda *_: None)
    _serves(site)


def closes(site):
    site.schedule("web", schedule=_window(end="09:01"))
    _gone(site, "Inactive")


def wanted_again(site):
    site.schedule("web", schedule={**_window(), "enabled": True}, killSwitch=False)
    _serves(site)


def misspelt(site):
    site.schedule("web", schedule={"timezone": "Europe/Nowhere"})
    _reach(site, "Error")
    site.schedule("web", schedule={"timezone": "UTC"})
    _serves(site)


def killed(site):
    site.schedule("web", killSwitch=True)
    _gone(site, "Terminated")


def reclaimed(site):
    site.ask()
    _gone(site, "Disabled")


def deleted(site):
    site.client.delete(ScheduledMachine, "web", "lab")
    site.wait("no trace", lambda: site.sm("web") is None and not site.watched())


def namespace_deleted(site):
    site.in_loop(lambda: at_once(site.plane.server.local().delete("/api/v1/namespaces/lab")))
    site.wait("no trace", lambda: site.sm("web") is None and not site.watched())


_ONCE, _TWICE = (1, 1, 1), (2, 2, 2)
OF_CLUSTER_API = tuple(
    MachineStory(tell, before, made=made, variant=version, by_the_minute=True)
    for before, tell, made in (
        (new, opens, _ONCE),
        (new, fails_half_way, _ONCE),
        *((serving, tell, _ONCE) for tell in (closes, misspelt, killed, reclaimed, namespace_deleted)),
        *((before, tell, _ONCE) for before in (in_grace, in_drain) for tell in (wanted_again, killed, reclaimed)),
        *((before, wanted_again, _TWICE) for before in (terminated, ejecting, disabled)),
        (inactive, deleted, (0, 0, 0)),
        *((half_made, tell, (1, 0, 0)) for tell in (closes, deleted, namespace_deleted)),
        *(
            (before, deleted, _ONCE)
            for before in (booting, serving, in_grace, in_drain, terminated, ejecting, disabled)
        ),
    )
    for version in ("v1beta1", "v1beta2")
)
