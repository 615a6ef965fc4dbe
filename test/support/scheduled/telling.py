"""Tells a story of Cluster API to a whole manager that is broken at one write. Virtual time."""

import time
from collections import Counter

from lab.interposer import Interposer, Names
from lab.oracle import Outcome, state_of
from lab.run import Run
from virtual.operator import Died

from scheduled.guarantees import PARTS, Guarantees
from scheduled.site import Site

_RESTART = 2
_QUIET = 65
"""Seconds after a story in which something could still be made twice: a machine is looked at once a minute."""


class PerturbedSite(Site):
    """Its first manager speaks through `first`."""

    def begin(self, fault, at):
        self.guarantees = Guarantees()
        self.plane.server.writes.subscribe(self.guarantees.hear)
        client = self.start().client
        client.transport = self.first = Interposer(
            client.transport, lambda: None, fault, at, Names("lab"), now=self.time.now, death=Died, armed=False
        )

    def wait(self, what, holds, step=2):
        """As `until`; a manager that dies meanwhile gets a successor."""

        def watched():
            if self.first.dead and self._lives == 1:
                self.run(_RESTART)
                self.restart()
            self.guarantees.at(self.time.now())
            return holds()

        self.until(what, watched, within=200, step=step)

    def outcome(self):
        kinds = {*PARTS, "scheduledmachines", "nodes", "configmaps"}
        writes = [write for write in self.writes() if write.resource in kinds and write.name.endswith("web")]
        state = {}
        for kind, write in {write.resource: write for write in writes}.items():
            if write.type != "DELETED":
                state |= state_of(write.after, f"{kind.removesuffix('s')} web ", Names("lab"))
        counts = Counter((write.resource, write.type) for write in writes)
        return Outcome(state, {kind: (counts[kind, "ADDED"], counts[kind, "DELETED"]) for kind in PARTS}, [])


def tell_of_machine(story, fault, at, choose):
    """See `VirtualWorld.tell`."""
    began, failure = time.process_time(), ""
    with PerturbedSite(story.variant) as site:
        site.begin(fault, at)
        story.before(site)
        site.first.armed, site.first.choose = True, choose
        try:
            story.tell(site)
            end = site.seconds + _QUIET
            site.wait("quiet", lambda: site.seconds >= end, step=5)
        except AssertionError as error:
            failure = str(error)
            site.operator.bugs.clear()
        outcome = site.outcome()
    made = tuple(outcome.counts[kind][0] for kind in PARTS)
    return Run(
        outcome=None if failure else outcome,
        places=[write.place for write in site.first.writes if write.place is not None],
        violations=sorted(site.guarantees.broken) + ([] if made == story.made else [f"made {made} times"]),
        failure=failure,
        struck=site.first.struck.is_set(),
        seconds=time.process_time() - began,
    )
