"""Defaulting and validation of ValidatingWebhookConfigurations, bundled as a `Strategy`."""

import re
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from kube_sandbox.apimachinery.status import Cause, duplicate, go_value, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.validation.common import validate_dns_1035_label, validate_dns_subdomain
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_REVIEW_VERSIONS = ("v1", "v1beta1")
_OPERATIONS = ("*", "CONNECT", "CREATE", "DELETE", "UPDATE")
# Matches URLs that Go cannot parse: a colon in the first segment without a valid scheme, or a control character.
_INVALID_URL = re.compile(r"[^/a-zA-Z][^/]*:|:|[^/:]*[^-+.a-zA-Z0-9/:][^/:]*:|.*[\x00-\x1f\x7f]", re.DOTALL)
_SCOPES = ("*", "Cluster", "Namespaced")


def _default(body: JsonObject) -> None:
    for hook in body.get("webhooks") or []:
        hook.setdefault("failurePolicy", "Fail")
        hook.setdefault("matchPolicy", "Equivalent")
        hook.setdefault("timeoutSeconds", 10)
        hook.setdefault("namespaceSelector", {})
        hook.setdefault("objectSelector", {})
        for rule in hook.get("rules") or []:
            rule.setdefault("scope", "*")
        service = (hook.get("clientConfig") or {}).get("service")
        if service is not None:
            service.setdefault("port", 443)


def _validate(body: JsonObject) -> list[Cause]:
    problems = []
    hooks = body.get("webhooks") or []
    for index, hook in enumerate(hooks):
        path = f"webhooks[{index}]"
        if hook.get("name") in [other.get("name") for other in hooks[:index]]:
            problems.append(duplicate(f"{path}.name", hook.get("name", "")))
        problems += _validate_name(hook.get("name", ""), f"{path}.name")
        problems += _validate_review_versions(
            hook.get("admissionReviewVersions") or [], f"{path}.admissionReviewVersions"
        )
        for rule_index, rule in enumerate(hook.get("rules") or []):
            problems += validate_admission_rule(rule, f"{path}.rules[{rule_index}]")
        if hook.get("sideEffects") is None:
            problems.append(required(f"{path}.sideEffects", "must specify one of None, NoneOnDryRun"))
        elif hook.get("sideEffects") not in {"None", "NoneOnDryRun"}:
            problems.append(
                unsupported_value(f"{path}.sideEffects", hook.get("sideEffects", ""), ["None", "NoneOnDryRun"])
            )
        if hook.get("failurePolicy") not in {"Fail", "Ignore"}:
            problems.append(unsupported_value(f"{path}.failurePolicy", hook.get("failurePolicy"), ["Fail", "Ignore"]))
        timeout = hook.get("timeoutSeconds", 10)
        if not 1 <= timeout <= 30:
            problems.append(
                invalid_value(f"{path}.timeoutSeconds", timeout, "the timeout value must be between 1 and 30 seconds")
            )
        problems += _validate_client_config(hook.get("clientConfig") or {}, f"{path}.clientConfig")
    return problems


def _validate_name(name: str, path: str) -> list[Cause]:
    if not name:
        return [required(path)]
    problems = validate_dns_subdomain(path, name)
    if not problems and name.count(".") < 2:
        problems.append(invalid_value(path, name, "should be a domain with at least three segments separated by dots"))
    return problems


def _validate_review_versions(versions: list[str], path: str) -> list[Cause]:
    if not versions:
        return [required(path, f"must specify one of {', '.join(_REVIEW_VERSIONS)}")]
    problems = []
    for index, version in enumerate(versions):
        if version in versions[:index]:
            problems.append(invalid_value(f"{path}[{index}]", version, "duplicate version"))
        else:
            problems += validate_dns_1035_label(f"{path}[{index}]", version)
    if not set(versions) & set(_REVIEW_VERSIONS):
        problems.append(invalid_value(path, versions, f"must include at least one of {', '.join(_REVIEW_VERSIONS)}"))
    return problems


def validate_admission_rule(rule: JsonObject, path: str) -> list[Cause]:
    """Validate a rule that selects requests for an admission webhook or policy."""
    problems = []
    for field in ("operations", "apiGroups", "apiVersions", "resources"):
        values = rule.get(field) or []
        if not values:
            problems.append(required(f"{path}.{field}"))
        # In `resources`, "*" does not cover subresources, so it may be combined with values such as "pods/status".
        if "*" in values and len(values) > 1 and field != "resources":
            problems.append(
                invalid_value(f"{path}.{field}", values, "if '*' is present, must not specify other values")
            )
        for index, value in enumerate(values):
            if field == "operations" and value not in _OPERATIONS:
                problems.append(unsupported_value(f"{path}.{field}[{index}]", value, _OPERATIONS))
            elif not value and field != "apiGroups":  # An empty API group is the core group.
                problems.append(required(f"{path}.{field}[{index}]"))
    scope = rule.get("scope", "*")
    if scope not in _SCOPES:
        problems.append(unsupported_value(f"{path}.scope", scope, _SCOPES))
    return problems


def _validate_client_config(client_config: JsonObject, path: str) -> list[Cause]:
    url, service = client_config.get("url"), client_config.get("service")
    if (url is None) == (service is None):
        return [required(path, "exactly one of url or service is required")]
    if url is not None:
        if _INVALID_URL.match(url):
            return [required(f"{path}.url", f"url must be a valid URL: parse {go_value(url)}")]
        parts = urlsplit(url)
        desired = "desired format: https://host[/path]"
        if parts.scheme != "https":
            return [invalid_value(f"{path}.url", parts.scheme, f"'https' is the only allowed URL scheme; {desired}")]
        if not parts.netloc:
            return [invalid_value(f"{path}.url", "", f"host must be specified; {desired}")]
    return []


CONFIGURATION = Strategy(
    unconditional_update=False, qualified_finalizers=False, tracks_generation=True, default=_default, validate=_validate
)
