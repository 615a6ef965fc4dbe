"""Finding: one line of `homelab-autoscaler doctor`."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class Check(StrEnum):
    """What a finding is about. The words are stable: scripts may look for them."""

    KINDS = "Kinds"
    MANAGER = "Manager"
    ADMISSION = "Admission"
    CERTIFICATES = "Certificates"
    CLOCKS = "Clocks"
    NODE_NAMES = "NodeNames"
    STRAY_NODES = "StrayNodes"
    JOB_PLACE = "JobPlace"
    BOOT_TIME = "BootTime"
    DEVICES = "Devices"
    CARDS = "Cards"
    CONDITIONS = "Conditions"
    AUTOSCALER = "Autoscaler"


class Verdict(StrEnum):
    """How a check ended."""

    OK = "ok"
    FOUND = "found"
    NOT_LOOKED = "not looked"
    """This user may not read what the check needs."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One answer.

    Attributes:
        check: what was looked at.
        verdict: how it ended.
        text: what is so; of a finding also what to do.
        about: the object, as `kind/name`; "" for the whole cluster.
    """

    check: Check
    verdict: Verdict
    text: str
    about: str = ""


def found(check: Check, text: str, about: str = "") -> Finding:
    """Something to mend."""
    return Finding(check, Verdict.FOUND, text, about)


def fine(check: Check, text: str) -> Finding:
    """Nothing to do."""
    return Finding(check, Verdict.OK, text)
