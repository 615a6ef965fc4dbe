"""Finds the Helm values that machines still need, and sets them all in one upgrade or prints how to do that."""

from contextlib import suppress
from dataclasses import dataclass
from functools import reduce
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core.apps import Deployment
from homelab_autoscaler.addresses import CHART
from homelab_autoscaler.cli.init.helm_release import HelmRelease, NotChangeableError
from homelab_autoscaler.cli.yaml_files import nest
from homelab_autoscaler.install.lookup import operator_flag_values
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from homelab_autoscaler.cli.init.answers import Terminal
    from homelab_autoscaler.cli.init.installation import Installation

type Values = dict[str, bool | list[str]]

_FOLLOWING_APPS: Final = "followingApps.enabled"
_ALLOWED: Final = "probes.allowed"
_WAKE_ON_LAN: Final = "wakeOnLan.enabled"
_WATCHER: Final = "wakeOnConnection.enabled"
_EFFECTS: Final = {
    _WAKE_ON_LAN: "allows Jobs with hostNetwork, which send Wake-on-LAN packets",
    _ALLOWED: "lets the operator connect to these addresses",
    _WATCHER: "installs the watcher, a pod with hostNetwork that notices connections to a machine that is off",
    _FOLLOWING_APPS: "lets the operator stop and start the Deployments and StatefulSets that you annotate",
}
_KUSTOMIZE: Final = {
    _WAKE_ON_LAN: "the component wake-on-lan",
    _ALLOWED: "the operator's flag --allowed-probe",
    _WATCHER: "the component wake-on-connection",
    _FOLLOWING_APPS: "the component following-apps",
}


@dataclass(frozen=True, slots=True)
class Needs:
    """What machines need from the installation.

    Attributes:
        hosts: The hosts that the operator has refused to probe.
        wake_on_lan: Whether a machine uses Wake-on-LAN, and the operator rejects that.
        watched: The IP addresses of the machines that a connection should wake.
        is_watching_decided: False if the user has yet to choose the ports that wake the machines.
        has_apps: Whether apps mount a machine, and the operator may not stop them.
    """

    hosts: Sequence[str] = ()
    wake_on_lan: bool = False
    watched: Sequence[str] = ()
    is_watching_decided: bool = True
    has_apps: bool = False


class HelmSetup:
    """Changes the release for one run of `init`. `is_confirmed` is the flag `--yes`.

    Attributes:
        is_watcher_declined: Whether the user has answered that no connection should wake the machine.
    """

    def __init__(self, installation: Installation, terminal: Terminal, *, is_confirmed: bool) -> None:
        self._installation = installation
        self._terminal = terminal
        self._is_confirmed = is_confirmed
        self._may_ask = terminal.is_interactive and not is_confirmed
        self._has_offered_apps = False
        self.is_watcher_declined = False

    def provide(self, needs: Needs) -> str:
        """Set the missing values. Return "", or instructions if the user has to set them.

        Raises:
            CommandError: The upgrade failed, or the operator did not start.
        """
        values = self._missing_values(needs)
        offers_apps = needs.has_apps and self._may_ask and not self._has_offered_apps
        if not (values or offers_apps):
            return ""
        try:
            release = HelmRelease(self._installation)
        except NotChangeableError as error:
            return self._instructions(values, f"init cannot change the values, because {error}. ")
        if _WATCHER in values and self._may_ask and not needs.is_watching_decided:
            question = "Should a connection, for example to a share, wake the machine?"
            self.is_watcher_declined = not self._terminal.confirm(question, default=True)
            values = self._missing_values(needs)
        if offers_apps:
            self._has_offered_apps = True
            self._terminal.print("Apps in the cluster mount the machine, which keeps it on.")
            if self._terminal.confirm("May the operator stop such an app while the machine is off?", default=False):
                values[_FOLLOWING_APPS] = True
        if values and not self._upgrade(release, values):
            return self._instructions(values, "" if self._may_ask else "To let init change the values, add --yes. ")
        return ""

    def _upgrade(self, release: HelmRelease, values: Values) -> bool:
        """Return whether the user has agreed."""
        terminal = self._terminal
        terminal.print(f"\nThe Helm release {release.name} needs these values:")
        for name, value in values.items():
            terminal.print(f"  {_assignment(name, value)} {_EFFECTS[name]}.")
        terminal.print(
            f"An upgrade keeps the chart (version {release.chart_version}) and all other values, and restarts the "
            "operator. If you keep your values in a file, also add these there."
        )
        if not (self._is_confirmed or terminal.confirm("Upgrade the release now?", default=True)):
            return False
        terminal.print("Upgrading the release, and waiting for the operator.")
        release.upgrade(reduce(merge, (nest(name.split("."), value) for name, value in values.items())))
        return True

    def _missing_values(self, needs: Needs) -> Values:
        """Raises ForbiddenError if a host must be allowed, and the operator's Deployment may not be read."""
        watched = [] if self.is_watcher_declined else [*filter(None, needs.watched)]
        values: Values = {_WAKE_ON_LAN: True} if needs.wake_on_lan else {}
        if needs.hosts:
            values |= self._allow(needs.hosts, watched)
        with suppress(ForbiddenError):  # The slot's condition also reports what the watcher lacks.
            if watched:
                values |= self._allow(needs.hosts, watched)
                if not self._installation.client.list(Deployment, names.WATCHER_NAMESPACE).items:
                    values[_WATCHER] = True
        return values

    def _allow(self, hosts: Collection[str], addresses: Collection[str]) -> Values:
        installation = self._installation
        current = list(operator_flag_values(installation.client, installation.operator_namespace, "--allowed-probe"))
        # The watcher resolves no names, so it needs the address even if the name is allowed.
        added = [*hosts, *(address for address in addresses if not AllowedProbes.parse(current).allows(address))]
        return {_ALLOWED: list(dict.fromkeys([*current, *added]))} if added else {}  # Helm replaces the whole list.

    def _instructions(self, values: Values, cause: str) -> str:
        return cause + _describe_change(self._installation, values) if values else ""


def _describe_change(installation: Installation, values: Values) -> str:
    """Return how the user can set the values with Kustomize or Helm."""
    where, namespace = "" if CHART.startswith("oci://") else " in the repository", installation.operator_namespace
    flags = " ".join(f"--set {_assignment(name, value)}" for name, value in values.items())
    # Use the default release name. The actual release may be a parent chart, which this command would replace.
    # Helm's --wait would also wait for the agent's pods on machines that are off.
    return (
        f"With Kustomize, add {' and '.join(_KUSTOMIZE[name] for name in values)}. "
        f"With Helm and the default names, run this{where}:\n"
        f"  helm upgrade homelab-autoscaler {CHART} --namespace {namespace} --reset-then-reuse-values {flags} &&\n"
        f"  kubectl --namespace {namespace} rollout status deployment/homelab-autoscaler"
    )


def _assignment(name: str, value: object) -> str:
    return f"'{name}={{{','.join(value)}}}'" if isinstance(value, list) else f"{name}=true"
