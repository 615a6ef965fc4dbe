"""Parsing and validation of request options: CreateOptions, DeleteOptions, ListOptions and others."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import (
    Cause,
    bad_request,
    failure,
    forbidden_field,
    invalid,
    invalid_value,
    required,
    unsupported_value,
)
from kube_sandbox.apiserver.builtin.types import DELETE_OPTIONS
from kube_sandbox.apiserver.serializer.decode import DecodeError, decode

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.request import ApiRequest

_META_GROUP = "meta.k8s.io"
_FIELD_VALIDATION = ("", "Ignore", "Strict", "Warn")


@dataclass(frozen=True, slots=True)
class WriteOptions:
    """The options of a create, update or patch request.

    Attributes:
        kind: "CreateOptions", "UpdateOptions" or "PatchOptions".
        dry_run: Process the request without storing the result.
        field_manager: The fieldManager parameter. May be empty.
        field_validation: "Ignore", "Warn" or "Strict".
        force: Take ownership of conflicting fields in server-side apply.
    """

    kind: str
    dry_run: bool = False
    field_manager: str = ""
    field_validation: str = "Warn"
    force: bool = False

    def to_json(self) -> JsonObject:
        """Return the options in the format of an AdmissionReview."""
        options: JsonObject = {"kind": self.kind, "apiVersion": "meta.k8s.io/v1"}
        if self.dry_run:
            options["dryRun"] = ["All"]
        if self.field_manager:
            options["fieldManager"] = self.field_manager
        return options


def parse_write_options(request: ApiRequest, kind: str, *, apply: bool = False) -> WriteOptions:
    """Parse the query parameters of a create, update or patch request.

    `kind` is as in `WriteOptions`. `apply` is true for server-side apply.

    Raises:
        ApiStatusError: 422 for invalid values.
    """
    problems: list[Cause] = []
    dry_run = request.query.get("dryRun", [])
    if any(value != "All" for value in dry_run):
        problems.append(unsupported_value("dryRun", dry_run, ["All"]))
    validation = request.parameter("fieldValidation")
    manager = request.parameter("fieldManager")
    force = bool_parameter(request, "force")
    if kind == "PatchOptions":
        if apply and not manager:
            problems.append(required("fieldManager", "is required for apply patch"))
        if not apply and "force" in request.query:
            problems.append(forbidden_field("force", "may not be specified for non-apply patch"))
    if len(manager) > 128:
        problems.append(Cause("FieldValueTooLong", "Too long: may not be more than 128 bytes", "fieldManager"))
    if not manager.isprintable():
        problems.append(invalid_value("fieldManager", manager, "should only contain printable characters"))
    if validation not in _FIELD_VALIDATION:
        problems.append(unsupported_value("fieldValidation", validation, _FIELD_VALIDATION))
    if problems:
        raise invalid(kind, _META_GROUP, name="", causes=problems)
    return WriteOptions(kind, bool(dry_run), manager, validation or "Warn", force)


@dataclass(frozen=True, slots=True)
class DeleteOptions:
    """The options of a delete or deletecollection request. Unset values are None or empty.

    Attributes:
        dry_run: Process the request without storing the result.
        propagation: The propagationPolicy.
        orphan: The deprecated orphanDependents option.
        grace_period: The gracePeriodSeconds.
        uid: A precondition: the UID that the object must have.
        resource_version: A precondition: the resourceVersion that the object must have.
        raw: All options under their JSON names.
    """

    dry_run: bool = False
    propagation: str = ""
    orphan: bool | None = None
    grace_period: int | None = None
    uid: str = ""
    resource_version: str = ""
    raw: JsonObject = field(default_factory=dict)

    def to_json(self) -> JsonObject:
        """Return the options in the format of an AdmissionReview."""
        return {"kind": "DeleteOptions", "apiVersion": "meta.k8s.io/v1", **self.raw}


def parse_delete_options(request: ApiRequest, body: JsonObject | None) -> DeleteOptions:
    """Parse delete options from the body, or from the query if there is no body.

    Any body, even `{}`, makes the server ignore the query, including `dryRun`.

    Raises:
        ApiStatusError: 400 if the options cannot be decoded, 422 for invalid values.
    """
    raw: JsonObject = {}
    if body is not None:
        raw = {key: value for key, value in body.items() if key not in {"kind", "apiVersion"}}
        try:
            raw = decode(raw, DELETE_OPTIONS, path="", unknown=[])
        except DecodeError as error:
            raise bad_request(f'DeleteOptions in version "v1" cannot be handled as a DeleteOptions: {error}') from None
    else:
        if policy := request.parameter("propagationPolicy"):
            raw["propagationPolicy"] = policy
        if grace := request.parameter("gracePeriodSeconds"):
            raw["gracePeriodSeconds"] = parse_integer(grace)
        if "orphanDependents" in request.query:
            raw["orphanDependents"] = bool_parameter(request, "orphanDependents")
        if "dryRun" in request.query:
            raw["dryRun"] = request.query["dryRun"]
    return validate_delete_options(raw)


def validate_delete_options(raw: JsonObject) -> DeleteOptions:
    """Validate decoded delete options and convert them to `DeleteOptions`.

    Raises:
        ApiStatusError: 422 for invalid values.
    """
    problems: list[Cause] = []
    policy = raw.get("propagationPolicy", "")
    if policy and policy not in {"Foreground", "Background", "Orphan"}:
        problems.append(unsupported_value("propagationPolicy", policy, ["Foreground", "Background", "Orphan", "nil"]))
    if policy and "orphanDependents" in raw:
        problems.append(
            invalid_value("propagationPolicy", policy, "orphanDependents and deletionPropagation cannot be both set")
        )
    grace = raw.get("gracePeriodSeconds")
    if grace is not None and grace < 0:
        # kube-apiserver treats a negative grace period as one second.
        grace = 1
    dry_run = raw.get("dryRun") or []
    if any(value != "All" for value in dry_run):
        problems.append(unsupported_value("dryRun", dry_run, ["All"]))
    if problems:
        raise invalid("DeleteOptions", _META_GROUP, name="", causes=problems)
    preconditions = raw.get("preconditions") or {}
    return DeleteOptions(
        dry_run=bool(dry_run),
        propagation=policy,
        orphan=raw.get("orphanDependents"),
        grace_period=grace,
        uid=preconditions.get("uid", ""),
        resource_version=preconditions.get("resourceVersion", ""),
        raw=raw,
    )


@dataclass(frozen=True, slots=True)
class ListOptions:
    """The query parameters of a list or watch request. Strings are unparsed, and empty if the parameter is absent.

    Attributes:
        limit: The page size, or 0 for no limit.
        bookmarks: The allowWatchBookmarks parameter.
        timeout: The timeoutSeconds parameter, or None if it is absent or 0.
        send_initial_events: None if the parameter is absent, which is handled differently from false.
    """

    label_selector: str
    field_selector: str
    limit: int
    continue_token: str
    resource_version: str
    resource_version_match: str
    watch: bool
    bookmarks: bool
    timeout: float | None
    send_initial_events: bool | None


def parse_list_options(request: ApiRequest) -> ListOptions:
    """Parse the query parameters of a list or watch request.

    Raises:
        ApiStatusError: 400 for malformed numbers, 422 for invalid combinations.
    """
    limit = parse_integer(request.parameter("limit", "0"))
    timeout = request.parameter("timeoutSeconds", "0")
    options = ListOptions(
        label_selector=request.parameter("labelSelector"),
        field_selector=request.parameter("fieldSelector"),
        limit=max(0, limit),
        continue_token=request.parameter("continue"),
        resource_version=request.parameter("resourceVersion"),
        resource_version_match=request.parameter("resourceVersionMatch"),
        watch=bool_parameter(request, "watch"),
        bookmarks=bool_parameter(request, "allowWatchBookmarks"),
        timeout=float(parse_integer(timeout)) or None,
        send_initial_events=bool_parameter(request, "sendInitialEvents")
        if "sendInitialEvents" in request.query
        else None,
    )
    _validate_list_options(options)
    return options


def _validate_list_options(options: ListOptions) -> None:
    problems: list[Cause] = []
    match = options.resource_version_match
    if options.watch:
        if options.send_initial_events is not None:
            if match != "NotOlderThan":
                problems.append(
                    forbidden_field(
                        "resourceVersionMatch",
                        "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan",
                    )
                )
        elif match:
            problems.append(
                forbidden_field(
                    "resourceVersionMatch",
                    "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided",
                )
            )
    else:
        if match:
            if not options.resource_version:
                problems.append(
                    forbidden_field(
                        "resourceVersionMatch", "resourceVersionMatch is forbidden unless resourceVersion is provided"
                    )
                )
            if options.continue_token:
                problems.append(
                    forbidden_field(
                        "resourceVersionMatch", "resourceVersionMatch is forbidden when continue is provided"
                    )
                )
            if match not in {"Exact", "NotOlderThan"}:
                problems.append(unsupported_value("resourceVersionMatch", match, ["Exact", "NotOlderThan", ""]))
            elif match == "Exact" and options.resource_version == "0":
                problems.append(
                    forbidden_field(
                        "resourceVersionMatch", 'resourceVersionMatch "exact" is forbidden for resourceVersion "0"'
                    )
                )
        if options.send_initial_events is not None:
            problems.append(forbidden_field("sendInitialEvents", "sendInitialEvents is forbidden for list"))
    if problems:
        raise invalid("ListOptions", _META_GROUP, name="", causes=problems)


def bool_parameter(request: ApiRequest, name: str) -> bool:
    """Return whether a query parameter is present with a value other than "false" or "0"."""
    return name in request.query and request.parameter(name).lower() not in {"false", "0"}


def parse_integer(text: str) -> int:
    """Parse a decimal integer parameter.

    Raises:
        ApiStatusError: 400 with Go's error message if the value is malformed.
    """
    try:
        value = int(text) if text.isascii() else None
    except ValueError:
        value = None
    if value is None:
        raise bad_request(f"strconv.ParseInt: parsing {orjson.dumps(text).decode()}: invalid syntax")
    return value


def parse_resource_version(text: str, *, watching: bool = False) -> int:
    """Parse a resourceVersion parameter.

    Raises:
        ApiStatusError: 400 if the value is malformed, or 500 for a watch, as in kube-apiserver.
    """
    if text.isascii() and text.isdigit():
        return int(text)
    quoted = orjson.dumps(text).decode()
    problem = f"resourceVersion: Invalid value: {quoted}: strconv.ParseUint: parsing {quoted}: invalid syntax"
    if watching:
        raise failure(500, reason="", message=problem)
    raise bad_request(f"invalid resource version: {problem}")
