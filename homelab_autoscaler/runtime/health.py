"""Named checks for the `/healthz` and `/readyz` endpoints."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

import structlog

Check = Callable[[], None]
"""A fast function that returns if the check passes and raises if it fails."""
_log = structlog.get_logger("homelab_autoscaler.runtime.health")


@dataclass(frozen=True, slots=True)
class CheckReport:
    """The HTTP status and the body of a health endpoint's response."""

    status: int
    body: str


class HealthChecks:
    """The liveness and readiness checks of a manager.

    Add checks before the manager starts. Readiness must not depend on leadership, because a standby replica is also
    ready.
    """

    def __init__(self) -> None:
        # By endpoint, and then by the name of the check.
        self._checks: dict[str, dict[str, Check]] = {"healthz": {}, "readyz": {}}
        self._frozen = False

    def add_healthz(self, name: str, check: Check) -> None:
        """Add a liveness check."""
        self._add("healthz", name, check)

    def add_readyz(self, name: str, check: Check) -> None:
        """Add a readiness check."""
        self._add("readyz", name, check)

    def freeze(self) -> None:
        """Make `add_healthz` and `add_readyz` raise from now on."""
        self._frozen = True

    def handle(self, path: str, query: Mapping[str, list[str]]) -> CheckReport | None:
        """Handle `/healthz`, `/readyz` or the path of a single check. Return None for any other path.

        `?verbose` lists the checks, and `?exclude=<name>` skips one. Failure reasons are logged but never returned.
        """
        endpoint, _, name = path.strip("/").partition("/")
        checks = self._checks.get(endpoint)
        if checks is None:
            return None
        checks = checks or {"ping": _ping}  # An endpoint without checks always passes.
        if name:
            check = checks.get(name)
            if check is None:
                return CheckReport(404, f'unknown check "{name}"\n')
            if self._run_check(endpoint, name, check):
                return CheckReport(200, "ok\n")
            return CheckReport(500, "failed\n")
        return self._run_all(endpoint, checks, query)

    def _run_all(self, endpoint: str, checks: Mapping[str, Check], query: Mapping[str, list[str]]) -> CheckReport:
        """Run all checks of an endpoint. The response has the format of kube-apiserver's health endpoints."""
        excluded = {entry for value in query.get("exclude", []) for entry in value.split(",") if entry}
        lines: list[str] = []
        failed = False
        for check_name, check in sorted(checks.items()):
            if check_name in excluded:
                lines.append(f"[+]{check_name} excluded: ok")
            elif self._run_check(endpoint, check_name, check):
                lines.append(f"[+]{check_name} ok")
            else:
                failed = True
                lines.append(f"[-]{check_name} failed: reason withheld")
        unknown = sorted(excluded - checks.keys())
        if unknown:
            quoted = ", ".join(f'"{entry}"' for entry in unknown)
            lines.append(f"warn: some health checks cannot be excluded: no matches for {quoted}")
        if failed:
            return CheckReport(500, "\n".join([*lines, f"{endpoint} check failed", ""]))
        if "verbose" in query:
            return CheckReport(200, "\n".join([*lines, f"{endpoint} check passed", ""]))
        return CheckReport(200, "ok\n")

    def _add(self, endpoint: str, name: str, check: Check) -> None:
        if self._frozen:
            raise RuntimeError(f'too late to add check "{name}": the {endpoint} endpoint is already running')
        if not name or "/" in name or name in self._checks[endpoint]:
            raise ValueError(f'invalid {endpoint} check name "{name}": it is empty, contains a slash or is taken')
        self._checks[endpoint][name] = check

    @staticmethod
    def _run_check(endpoint: str, name: str, check: Check) -> bool:
        try:
            check()
        except Exception as error:  # noqa: BLE001 - any exception means that the check failed
            _log.info("health check failed", endpoint=endpoint, check=name, reason=str(error))
            return False
        return True


def _ping() -> None:
    """Always pass."""
