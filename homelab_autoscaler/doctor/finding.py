"""The result of a check: one line in the output of `homelab-autoscaler doctor`."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class DoctorCheck(StrEnum):
    """The name of a check. Scripts may depend on these values, so do not change them."""

    CRDS = "Kinds"
    MANAGER = "Manager"
    WEBHOOK = "Admission"
    CERTIFICATES = "Certificates"
    CLOCKS = "Clocks"
    NODE_NAMES = "NodeNames"
    STRAY_NODES = "StrayNodes"
    JOB_PLACEMENT = "JobPlace"
    BOOT_TIME = "BootTime"
    DEVICES = "Devices"
    MAC_ADDRESSES = "Cards"
    CONDITIONS = "Conditions"
    AUTOSCALER = "Autoscaler"


class CheckOutcome(StrEnum):
    """The outcome of a check."""

    OK = "ok"
    PROBLEM = "found"
    SKIPPED = "not looked"
    """The check could not run, for example because the user may not read what it needs."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One result of a check. The field names are the keys in the output of `doctor --json`.

    Attributes:
        check: The check that produced the finding.
        verdict: The outcome.
        text: What was observed and, for a problem, how to fix it.
        about: The affected object as `kind/name`, or "" for the whole cluster.
    """

    check: DoctorCheck
    verdict: CheckOutcome
    text: str
    about: str = ""


def problem_finding(check: DoctorCheck, text: str, about: str = "") -> Finding:
    """Return a finding that reports a problem."""
    return Finding(check, CheckOutcome.PROBLEM, text, about)


def ok_finding(check: DoctorCheck, text: str) -> Finding:
    """Return a finding that reports success."""
    return Finding(check, CheckOutcome.OK, text)


def skipped_finding(check: DoctorCheck, text: str, about: str = "") -> Finding:
    """Return a finding that reports why a check could not run."""
    return Finding(check, CheckOutcome.SKIPPED, text, about)
