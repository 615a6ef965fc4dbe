"""The record of when the certificates expire that a slot trusts for its HTTPS devices.

Only Jobs contact devices, so the operator learns these times from their results.
"""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.power.request import trust_setting
from homelab_autoscaler.slot.record import RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.power.result import PowerResult

_WARNING_PERIOD: Final = timedelta(days=80)
"""A pin fails at the renewal. ACME clients renew when a third of up to 200 days is left, so this leaves two weeks."""
_EARLIEST, _LATEST = datetime(2000, 1, 1, tzinfo=UTC), datetime(2900, 1, 1, tzinfo=UTC)
"""A device can report times that a record cannot store, such as the year 9999."""


@dataclass(frozen=True)
class TrustedCertificate:
    """An entry of `DeviceCertificates.trusted`."""

    setting: Text
    """The value of `certificateSha256` or `caSecretName`."""
    until: Time
    """When that certificate or CA expires."""


@dataclass(frozen=True)
class DeviceCertificates(RecordWithDefaults):
    """When the pinned certificates and CAs of the slot's HTTPS devices expire. The operator warns before that."""

    annotation = f"{names.GROUP}/device-certificates"

    trusted: tuple[TrustedCertificate, ...] = ()
    """The certificates that Jobs have seen."""


def certificate_changes(slot: Node, result: PowerResult) -> dict[str, str | None]:
    """Return the annotation change that stores the times in a Job's result, and drops those of earlier settings."""
    times = _stored_times(slot) | result.trusted_until
    if not times:
        return {}
    settings = sorted(times.keys() & _devices(slot).keys())
    trusted = (TrustedCertificate(setting, min(max(times[setting], _EARLIEST), _LATEST)) for setting in settings)
    return DeviceCertificates(tuple(trusted)).changes_or_removal(slot)


def expiring_certificates(slot: Node, now: datetime) -> Iterator[tuple[str, str]]:
    """Yield the problem and the fix, as sentences, for each certificate that the slot trusts and that expires soon.

    An expired certificate is left out. Its pin still works, and an expired CA already fails every Job.
    """
    for setting, until in _stored_times(slot).items():
        if not now < until <= now + _WARNING_PERIOD or not (device := _devices(slot).get(setting)):
            continue
        expires = f"of {device['address']} expires on {until:%Y-%m-%d}"
        if "certificateSha256" in device:
            yield (
                f"The pinned certificate {expires}. Requests fail as soon as the device renews it.",
                "Replace certificateSha256 with caSecretName, or renew the certificate now and update the pin.",
            )
        else:
            yield f"The CA {expires}.", f'Put the new CA into ca.crt of Secret "{setting}".'


def _stored_times(slot: Node) -> dict[str, datetime]:
    return {entry.setting: entry.until for entry in DeviceCertificates.read(slot).trusted}


def _devices(slot: Node) -> dict[str, JsonObject]:
    """Return the settings of the slot's HTTPS devices by their `trust_setting`."""
    power, check = slot.spec.power, slot.spec.activity_check
    devices = [settings for _, _, settings in power.drivers()] if power else []
    devices += [check.http] if check and check.http else []
    return {setting: device for device in devices if (setting := trust_setting(device)) and "address" in device}
