"""Tests the health checks and the parsing of listen addresses."""

import pytest

from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http import parse_address


def broken():
    raise RuntimeError("secret detail")


@pytest.fixture
def checks():
    checks = HealthChecks()
    checks.add_readyz("good", lambda: None)
    checks.add_readyz("bad", broken)
    return checks


def test_failure_reasons_are_not_in_the_response(checks):
    report = checks.handle("/readyz", {})
    assert report.status == 500
    assert "[-]bad failed: reason withheld" in report.body
    assert "[+]good ok" in report.body
    assert "secret" not in report.body


def test_each_check_has_its_own_path(checks):
    assert checks.handle("/readyz/good", {}).status == 200
    assert checks.handle("/readyz/bad/", {}).status == 500
    assert checks.handle("/readyz/none", {}).status == 404


def test_checks_can_be_excluded_and_unknown_names_are_reported(checks):
    assert checks.handle("/readyz", {"exclude": ["bad"]}).status == 200
    report = checks.handle("/readyz", {"exclude": ["bad", "typo"], "verbose": [""]})
    assert report.status == 200
    assert "[+]bad excluded: ok" in report.body
    assert 'no matches for "typo"' in report.body


def test_endpoint_without_checks_passes(checks):
    assert checks.handle("/healthz", {}).body == "ok\n"
    assert "[+]ping ok" in checks.handle("/healthz", {"verbose": [""]}).body
    assert checks.handle("/metrics", {}) is None


def test_duplicate_invalid_and_late_checks_are_rejected(checks):
    with pytest.raises(ValueError, match="taken"):
        checks.add_readyz("good", lambda: None)
    with pytest.raises(ValueError, match="slash"):
        checks.add_readyz("a/b", lambda: None)
    checks.freeze()
    with pytest.raises(RuntimeError, match="too late"):
        checks.add_healthz("late", lambda: None)


@pytest.mark.parametrize(
    ("text", "address"),
    [(":8080", ("", 8080)), ("127.0.0.1:0", ("127.0.0.1", 0)), ("[::1]:9", ("::1", 9)), ("[::]:8443", ("::", 8443))],
)
def test_listen_address_is_parsed_into_host_and_port(text, address):
    assert parse_address(text) == address


@pytest.mark.parametrize(
    "text", ["8080", "host:", "host:http", ":70000", "::1:8080", ":::8080", "[]:80", "[host]:80", ":²"]
)
def test_invalid_listen_address_is_rejected_with_the_expected_form(text):
    with pytest.raises(ValueError, match="use host:port"):
        parse_address(text)
