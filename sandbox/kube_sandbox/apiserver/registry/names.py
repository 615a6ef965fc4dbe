"""Syntax checks for names and labels, like those in k8s.io/apimachinery/pkg/util/validation.

Each function returns kube-apiserver's error messages. The result is empty for a valid value.
"""

import re
from functools import lru_cache

_QUALIFIED_NAME = r"([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_LABEL_VALUE = r"(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?"
_DNS_LABEL = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"

_QUALIFIED_NAME_REGEX = re.compile(_QUALIFIED_NAME)
_LABEL_VALUE_REGEX = re.compile(_LABEL_VALUE)
_DNS_LABEL_REGEX = re.compile(_DNS_LABEL)
_SUBDOMAIN_REGEX = re.compile(_SUBDOMAIN)


def _regex_message(text: str, regex: str, *examples: str) -> str:
    # The double space is also in kube-apiserver's messages.
    quoted = ",  or ".join(f"'{example}'" for example in examples)
    return f"{text} (e.g. {quoted}, regex used for validation is '{regex}')"


_SUBDOMAIN_MESSAGE = _regex_message(
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and "
    "end with an alphanumeric character",
    _SUBDOMAIN,
    "example.com",
)
_DNS_LABEL_MESSAGE = _regex_message(
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with "
    "an alphanumeric character",
    _DNS_LABEL,
    "my-name",
    "123-abc",
)


def dns_subdomain_errors(name: str) -> list[str]:
    """Check a DNS-1123 subdomain, the format of most object names."""
    problems = []
    if len(name) > 253:
        problems.append("must be no more than 253 characters")
    if not _SUBDOMAIN_REGEX.fullmatch(name):
        problems.append(_SUBDOMAIN_MESSAGE)
    return problems


def dns_label_errors(name: str) -> list[str]:
    """Check a DNS-1123 label, the format of Namespace and Service names."""
    problems = []
    if len(name) > 63:
        problems.append("must be no more than 63 characters")
    if not _DNS_LABEL_REGEX.fullmatch(name):
        problems.append(
            "must not contain dots" if "." in name and _SUBDOMAIN_REGEX.fullmatch(name) else _DNS_LABEL_MESSAGE
        )
    return problems


def path_segment_errors(name: str) -> list[str]:
    """Check a name that only needs to be a valid URL path segment, such as the name of a Role."""
    if name in {".", ".."}:
        return [f"may not be '{name}'"]
    return [f"may not contain '{char}'" for char in "/%" if char in name]


@lru_cache(maxsize=4096)
def qualified_name_errors(key: str) -> tuple[str, ...]:
    """Check a qualified name, such as a label key, annotation key or finalizer."""
    prefix, slash, name = key.rpartition("/")
    problems = []
    if slash:
        if not prefix:
            problems.append("prefix part must be non-empty")
        elif prefix_errors := dns_subdomain_errors(prefix):
            problems.extend(f"prefix part {problem}" for problem in prefix_errors)
        if "/" in prefix:
            problems.append("a qualified name must consist of alphanumeric characters")
    if not name:
        problems.append("name part must be non-empty")
    elif len(name) > 63:
        problems.append("name part must be no more than 63 bytes")
    if not _QUALIFIED_NAME_REGEX.fullmatch(name):
        problems.append(
            _regex_message(
                "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an "
                "alphanumeric character",
                _QUALIFIED_NAME,
                "MyName",
                "my.name",
                "123-abc",
            )
        )
    return tuple(problems)


@lru_cache(maxsize=4096)
def label_value_errors(value: str) -> tuple[str, ...]:
    """Check a label value."""
    problems = []
    if len(value) > 63:
        problems.append("must be no more than 63 bytes")
    if not _LABEL_VALUE_REGEX.fullmatch(value):
        problems.append(
            _regex_message(
                "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and "
                "must start and end with an alphanumeric character",
                _LABEL_VALUE,
                "MyValue",
                "my_value",
                "12345",
            )
        )
    return tuple(problems)


NAME_RULES = {
    "subdomain": dns_subdomain_errors,
    "label": dns_label_errors,
    "path": path_segment_errors,
}
"""The check of `metadata.name` for each value of `Strategy.name_rule`."""
