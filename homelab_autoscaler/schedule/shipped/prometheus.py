"""Queries a Prometheus server that the installation has configured.

No message contains the server's reply, which is untrusted, or its address or credentials, which the author of a query
need not know. See https://prometheus.io/docs/prometheus/latest/querying/api/#instant-queries.
"""

import math
from contextlib import closing
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

import requests
from urllib3.exceptions import HTTPError

from homelab_api.meta import abbreviate, format_duration
from homelab_api.spotschedules.v1alpha1 import ScheduleProviderReason
from homelab_autoscaler.power.replies import decode_json, describe_error, json_field, json_list, json_text
from homelab_autoscaler.power.transport.http_client import LimitedAdapter, new_session
from homelab_autoscaler.power.transport.http_login import basic_auth_header
from homelab_autoscaler.power.transport.tls import context_for_pem
from homelab_autoscaler.schedule.shipped.answer import Answer

if TYPE_CHECKING:
    from datetime import timedelta
    from pathlib import Path

    from homelab_api.spotschedules.v1alpha1 import PrometheusSpotScheduleSpec

_INVALID_QUERY_STATUSES: Final = (HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY)


class _QueryError(Exception):
    def __init__(self, message: str, reason: ScheduleProviderReason = ScheduleProviderReason.QUERY_FAILED) -> None:
        super().__init__(message)
        self.reason = reason


class _Sample(NamedTuple):
    """The result of a query. `evaluated_at` is when the server ran the query, not when the data was measured."""

    evaluated_at: float
    value: float
    is_scalar: bool


@dataclass(frozen=True, slots=True)
class PrometheusServer:
    """A server that PrometheusSpotSchedules may query.

    Attributes:
        name: The name that `spec.server` refers to.
        url: The address, without `/api/v1`.
        credentials: A directory that may contain `ca.crt`, and `token` or `username` and `password`. The files are read
            for each query, so they can be rotated.
        timeout: The seconds allowed for connecting, and again for the whole reply.
    """

    name: str
    url: str
    credentials: Path | None = None
    timeout: float = 5.0

    def read(self, spec: PrometheusSpotScheduleSpec) -> float | Answer:
        """Return the current value of `spec.query`, or the answer that explains why there is none."""
        try:
            sample = self._query("spec.query", spec.query, spec.max_age)
            if spec.timestamp_query:
                self._check_age("spec.timestampQuery", spec.timestamp_query, spec.max_age)
            elif not sample.is_scalar:
                # The line break ends a comment in the query.
                self._check_age("the timestamp of spec.query", f"timestamp({spec.query}\n)", spec.max_age)
        except _QueryError as error:
            return Answer(None, error.reason, str(error))
        return sample.value

    def _check_age(self, field: str, query: str, max_age: timedelta) -> None:
        # Both times come from the server, so the operator's clock does not matter.
        evaluated_at, measured_at, _ = self._query(field, query, max_age)
        if evaluated_at - measured_at > max_age.total_seconds():
            raise _QueryError(
                f'the data is older than spec.maxAge "{format_duration(max_age)}". Check the source of the metric, or '
                "increase spec.maxAge",
                ScheduleProviderReason.STALE_DATA,
            )
        if measured_at - evaluated_at > max_age.total_seconds():
            raise _QueryError(
                f'{field}: "{abbreviate(query)}" returned a time in the future. Return Unix seconds, not milliseconds',
                ScheduleProviderReason.INVALID_RESULT,
            )

    def _query(self, field: str, query: str, max_age: timedelta) -> _Sample:
        subject = f'{field}: "{abbreviate(query)}"'
        # With `lookback_delta`, the server ignores old samples inside an expression too. Old servers lack it.
        response = self._get({"query": query, "timeout": self.timeout, "lookback_delta": max_age.total_seconds()})
        status = response.status_code
        if status in _INVALID_QUERY_STATUSES:
            raise _QueryError(f"{subject} was rejected with HTTP {status}. Run it in Prometheus to see the error")
        reply = decode_json(response.content)
        if status != HTTPStatus.OK or json_field(reply, "status") != "success":
            raise _QueryError(f'server "{self.name}" returned HTTP {status} without a result. {self._fix}')
        return _single_sample(subject, json_field(reply, "data"))

    def _get(self, parameters: dict[str, str | float]) -> requests.Response:
        try:
            ca_pem, token, username, password = map(self._read_file, ("ca.crt", "token", "username", "password"))
            # Comments in a CA bundle may have characters that the ssl module rejects.
            tls_options = {"ssl_context": context_for_pem(ca_pem.encode("ascii", "replace").decode())} if ca_pem else {}
        except (OSError, ValueError) as error:
            raise _QueryError(
                f'cannot read the CA or the credentials of server "{self.name}" ({describe_error(error)}). {self._fix}'
            ) from None
        headers = {"User-Agent": "homelab-autoscaler"}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        elif username:
            headers |= basic_auth_header(username, password)
        request = requests.Request("GET", f"{self.url.rstrip('/')}/api/v1/query", headers, params=parameters)
        try:
            with closing(new_session(LimitedAdapter(tls_options))) as session:
                return session.send(request.prepare(), timeout=self.timeout)
        except (OSError, ValueError, HTTPError) as error:
            raise _QueryError(f'cannot query server "{self.name}" ({describe_error(error)}). {self._fix}') from None

    def _read_file(self, name: str) -> str:
        if self.credentials is None or not (self.credentials / name).exists():
            return ""
        return (self.credentials / name).read_text(encoding="utf-8").strip()

    @property
    def _fix(self) -> str:
        return f"Check the server, and its URL and Secret in the Helm value prometheusSchedules.servers.{self.name}"


def _single_sample(subject: str, data: object) -> _Sample:
    """Return the only sample of a query result. `subject` names the query in an error."""
    result_type, result = json_field(data, "resultType"), json_list(data, "result")
    if result_type == "vector" and not result:
        raise _QueryError(
            f"{subject} returned no data. Check the query and the source of the metric",
            ScheduleProviderReason.STALE_DATA,
        )
    if result_type == "vector" and len(result) > 1:
        raise _QueryError(
            f"{subject} returned several series. Select one by its labels, or combine them, for example with sum()",
            ScheduleProviderReason.INVALID_RESULT,
        )
    pair = json_list(result, 0, "value") if result_type == "vector" else result if result_type == "scalar" else []
    try:
        evaluated_at, value = (float(json_text(pair, index)) for index in (0, 1))
    except ValueError:
        evaluated_at = value = math.nan
    if not (math.isfinite(evaluated_at) and math.isfinite(value)):
        raise _QueryError(
            f"{subject} did not return a finite number. Use an instant vector or a scalar, and avoid dividing by zero",
            ScheduleProviderReason.INVALID_RESULT,
        )
    return _Sample(evaluated_at, value, is_scalar=result_type == "scalar")
