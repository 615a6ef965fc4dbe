"""Removes credentials, and the clients that connect to machines, from the objects, events and logs of a bug report.

Fields in which users write commands or requests are masked completely, because a password can look like any word.
"""

import json
import re
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_autoscaler.lifecycle.jobs.pod_problems import redact_command_line
from homelab_autoscaler.power.redaction import REDACTED
from homelab_autoscaler.power.request import COMMAND, PROBE_COMMAND
from homelab_autoscaler.settings import CONFIGURABLE, ENV_PREFIX
from homelab_autoscaler.slot.connection_record import ConnectionRecord

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

_DROPPED_KEYS: Final = frozenset({"managedFields", "images", "kubectl.kubernetes.io/last-applied-configuration"})
_QUOTABLE_FIELD: Final = re.compile(
    r"\.(command|args|env\.value|headers\..*|httpHeaders\.value|body|expect|\w+Payload|(http\.\w+|httpGet)\.path"
    r"|meters\.verified)$"
)
"""Matches the path of a value that a message may also quote."""
_OPAQUE_FIELD: Final = re.compile(
    r"\.(bootstrapSpec|infrastructureSpec)\.spec\.|\.terminated\.message$"
    r"|\.(client|ignoreClients|frequentClients|(connection|echoes|earlierEchoes)\.name)$"
)
_OWN_ANNOTATION_PREFIXES: Final = (f"{names.GROUP}/", f"{names.OPERATOR_DOMAIN}/", "5spot.finos.org/")
_SENSITIVE_ANNOTATIONS: Final = frozenset(
    {
        names.ANNOTATION_POWER_REQUEST,
        names.ANNOTATION_COMMAND_DIGEST,  # A digest lets an attacker test guesses of a password in the command.
        names.ANNOTATION_POWER_TEST_PASSED,  # Also a digest, like the IDs of meters.
        names.ANNOTATION_UNSUSPEND_TOKEN,
        names.ANNOTATION_APPLIED_NODE_ANNOTATIONS,
    }
)
_SETTING_VARIABLES: Final = frozenset(ENV_PREFIX + name.upper() for name in CONFIGURABLE)
_MIN_QUOTED_LENGTH: Final = 6
_TEXT_RULES: Final = (
    r"(\(exit code -?\d+\)[^:\n]{0,80}: )(?s:.+)",  # The operator quotes the log of a failed script.
    r"((?:exited with code -?\d+|returned no exit code) )\(.+",  # The SSH driver quotes a command's errors.
    r"(-----BEGIN )(?s:.+)",  # A key.
    r"(://)\S+(?=@)",  # The login in a URL.
    # The path of a webhook is its password. Provider IDs and the paths of Kubernetes are kept.
    r"(?<!homelab)(://[^\s/?#]*[/?#])(?!apis/|api/v1/(?:namespaces|nodes|pods)\b)\S+",
    r"(\?)[\w.%-]+=\S+",  # A query string.
    r"(^|[\s\"'=])[\w.-]+:(?!//)[^\s@]+(?=@(?!sha256:))",  # user:password@host
    (
        r"(?i)((?:pass(?:word|wd|phrase)|secret|token|api.?key|community|secureon|authorization|cookie|notify.url)"
        r"[\\\"']*[:=] ?).+"
    ),
    r"\b(Bearer |Basic |eyJ)[\w+/=.-]{8,}",  # An Authorization header or a JWT.
    # A client's name and address. The first rule also covers a message that was cut off.
    r"(a connection \()[^,)]+",
    r"()(?<![\w.-])(?:[\w.-]+ at )?\d+(?:\.\d+){3}(?=, port \d| has woken | to spec\.wakeOnConnection)",
)
"""Each pattern keeps its first group and masks the rest of the match."""


def is_own_container(container: JsonObject) -> bool:
    """Return whether a container runs the operator, its Home Assistant bridge or a power driver, and no script."""
    command, args = container.get("command") or [], container.get("args") or []
    return (*command, *args) in {COMMAND, PROBE_COMMAND} or (
        not command and (container.get("name"), *args[:1]) in {("manager", "manager"), ("bridge", "home-assistant")}
    )


class ReportRedactor:
    """Redacts one report. Pass all objects to `mask_fields` first, and then everything to `clean`."""

    def __init__(self) -> None:
        self._masked: set[str] = set()
        self._identifiers: set[str] = set()  # These stay readable even if a command has them as an argument.

    def mask_fields(self, value: Any, path: str = "") -> Any:
        """Return JSON with masks in the fields that can hold credentials. `path` is its place in an object."""
        if isinstance(value, list):
            return [self.mask_fields(entry, path) for entry in value]
        if isinstance(value, dict):
            return self._mask_mapping(value, path)
        if path.endswith((".name", ".uid", ".kubernetesNodeName")) and not _OPAQUE_FIELD.search(path):
            self._identifiers.add(str(value))
        if _QUOTABLE_FIELD.search(path):
            text = str(value)
            forms = (text, text.partition("?")[0], json.dumps(text)[1:-1])
            # Masking an ordinary word such as "shutdown" in every message would make the report useless.
            self._masked |= {
                form for form in forms if len(form) >= _MIN_QUOTED_LENGTH and not re.fullmatch("[a-z]+", form)
            }
            return REDACTED
        return REDACTED if _OPAQUE_FIELD.search(path) else value

    def _mask_mapping(self, mapping: JsonObject, path: str) -> JsonObject:
        fields = {key: value for key, value in mapping.items() if key not in _DROPPED_KEYS}
        if path.lower().endswith("annotations"):
            return {key: self._mask_annotation(key, value) for key, value in fields.items()}
        if path.endswith(".env") and fields.get("name") in _SETTING_VARIABLES:
            return fields
        kept = {}
        if path.lower().endswith("containers") and is_own_container(fields):
            args = fields.get("args") or []
            kept["args"] = args[:1] + [arg if arg.startswith("--") else REDACTED for arg in args[1:]]
            kept["command"] = fields.get("command")
        return {key: kept.get(key) or self.mask_fields(value, f"{path}.{key}") for key, value in fields.items()}

    def _mask_annotation(self, key: str, value: Any) -> Any:
        if not key.startswith(_OWN_ANNOTATION_PREFIXES) or key in _SENSITIVE_ANNOTATIONS:
            return REDACTED
        record = _parse_record(value)
        if key == ConnectionRecord.annotation and not isinstance(record, dict):
            return REDACTED
        return self.mask_fields(record)  # A record can contain the annotations of a node.

    def clean(self, value: Any) -> Any:
        """Return JSON whose strings contain no masked value, and nothing that looks like a credential."""
        if isinstance(value, list):
            return [self.clean(entry) for entry in value]
        if isinstance(value, dict):
            return {key: self.clean(entry) for key, entry in value.items()}
        if not isinstance(value, str):
            return value
        text = redact_command_line(value)
        for rule in _TEXT_RULES:
            text = re.sub(rule, rf"\1{REDACTED}", text)
        for masked in sorted((entry for entry in self._masked if entry in text), key=len, reverse=True):
            if masked not in self._identifiers:
                text = text.replace(masked, REDACTED)
        return re.sub(r"[\x00-\x08\x0b-\x1f\x7f]", "", text)

    def clean_log(self, log: str) -> str:
        """Return a clean log. A JSON line is cleaned field by field, so that a mask does not hide the other fields."""
        lines = (self.clean(_parse_record(line)) for line in log.split("\n"))
        return "\n".join(line if isinstance(line, str) else json.dumps(line) for line in lines)


def _parse_record(text: Any) -> Any:
    with suppress(ValueError, TypeError, RecursionError):
        if isinstance(record := json.loads(text), dict):
            return record
    return text
