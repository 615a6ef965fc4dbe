"""The admission policies that keep users from gaining permissions through the operator.

Some fields make the operator do more than their writer could, for example delete pods in all namespaces. RBAC cannot
protect single fields, so these policies ask the API server's authorizer for a further permission. They apply in all
namespaces. See docs/security/threat-model.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_api.v2alpha1 import Call, Node, NodeClaim, NodeReclaim, ReclaimSource
from homelab_autoscaler.claim.sources import AUTOSCALER, MANUAL, SCALE_DOWNS, SOURCES
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changed_keys,
    changes_only_metadata,
    enables_no_schedule,
    is_operator,
    is_unchanged,
    metadata_map,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.lifecycle.other_controllers import OTHER_CONTROLLERS
from homelab_autoscaler.power.request import COMMAND, PROBE_COMMAND
from homelab_autoscaler.slot.job_identity import ENV_JOB_TYPE, ENV_SLOT
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, ResourceInfo
    from homelab_autoscaler.install.roles import InstallNamespaces

FORCE: Final = "force"
"""A custom RBAC verb on claims and schedules. It allows skipping a drain and overriding the operator's records."""
RECLAIM: Final = "reclaim"
"""A custom RBAC verb on NodeReclaims. It allows reclaiming and returning a machine."""
KEEP_OFF: Final = "keep-off"
"""A custom RBAC verb on slots. It allows a user who is not a slot author to keep a machine off, and to undo that."""

_SCHEDULES: Final = fivespot.ScheduledMachine.resource
_ALL_WRITES: Final = ("CREATE", "UPDATE", "DELETE")
_EITHER: Final = "(object != null ? object : oldObject)"
_NAME: Final = f"{_EITHER}.metadata.name"
"""The object's name. `request.name` is empty with `generateName` and when a collection is deleted."""

_JSON_STRING: Final = r'"([^"\\]|\\.)*"'
_FORCED_AT: Final = rf'"forcedAt"\s*:\s*({_JSON_STRING})?'
_FLAT_OBJECT: Final = rf'\{{({_JSON_STRING}|[^{{}}"])*\}}'
_BEFORE_PAUSED: Final = (
    rf'^\{{("adopted":true,?)?("auto":{_FLAT_OBJECT},?)?'
    rf'("claim":{_JSON_STRING},?)?("claimExpiresAt":{_JSON_STRING},?)?'
    rf'("off":{_FLAT_OBJECT},?)?("on":{_FLAT_OBJECT},?)?'
)
_KNOWN_REQUESTS: Final = (
    rf'{_BEFORE_PAUSED}("paused":true,?)?'
    rf'("retryAfterClaim":{_JSON_STRING},?)?("scripts":\{{("\w{{4,}}":{_FLAT_OBJECT},?)*\}},?)?("untested":true,?)?'
    rf'("wake":\{{"at":{_JSON_STRING}(,"by":{_JSON_STRING})?\}},?)?'
)
"""Matches the result of `StoredRequests.serialize` without its end. No key can repeat, and no script is named `off`."""


def user_policies(install: InstallNamespaces) -> list[Policy]:
    """Return the policies for the requests of all users except the operator."""
    not_the_operator = {"not-the-manager": f"!({is_operator(install)})"}
    return [
        _requests_policy(not_the_operator),
        _claims_policy(not_the_operator),
        _reclaims_policy(not_the_operator),
        _schedules_policy(not_the_operator),
        _schedule_reclaims_policy(not_the_operator),
        _jobs_policy(not_the_operator),
        _other_controllers_policy(),
    ]


def _requests_policy(conditions: dict[str, str]) -> Policy:
    """Return the policy for a slot's stored requests. A user who can only patch slots can change nothing else.

    CEL cannot parse JSON, so the policy searches the text. Quotes are escaped in a string, which thus imitates no key.
    """
    slots, key, saved = Node.resource, StoredRequests.annotation, names.ANNOTATION_SAVED

    def sets_no(flag: str) -> str:
        pattern = rf'"{flag}"\s*:\s*true'
        return f"(!variables.new.matches({pattern!r}) || variables.old.matches({pattern!r}))"

    def rest(text: str) -> str:
        """Return what follows the known keys: the closing brace, after any keys of a newer version."""
        return f"{text}.substring(size({text}.find({_KNOWN_REQUESTS!r})))"

    off, escaped_letter = rf'"off"\s*:\s*{_FLAT_OBJECT}|"paused"\s*:\s*true', r"\\u00[4-7]"
    paused = f'{_BEFORE_PAUSED}"paused":true'  # Unlike `off`, this does not match the key in a nested object.
    author_hint = _grant_hint("update", slots, "admin")
    return Policy(
        name=f"{MANAGER}-requests",
        rules=[resource_rule(slots.group, slots.plural)],
        conditions=conditions,
        variables={
            "before": metadata_map("oldObject", "annotations"),
            "after": metadata_map("object", "annotations"),
            "old": f"'{key}' in variables.before ? string(variables.before['{key}']) : ''",
            "new": f"'{key}' in variables.after ? string(variables.after['{key}']) : ''",
            "isRestored": f"'{saved}' in variables.before && "
            f"string(variables.before['{saved}']).startsWith(object.metadata.uid + '/')",
            "isAuthor": f"oldObject == null || {_may('update', slots, _NAME)} || {_may('create', slots)}",
        },
        validations=[
            require(
                f"variables.isAuthor || {changes_only_metadata('annotations')} && {is_unchanged('spec')} && "
                f"{changed_keys('variables.before', 'variables.after')}.all(key, key == '{key}')",
                f"you are not allowed to change this slot, except its annotation {key}. {author_hint}",
            ),
            require(
                f"variables.new == variables.old || !variables.new.matches({escaped_letter!r}) && "
                f"(variables.isAuthor || {rest('variables.new')} in ['', '}}', {rest('variables.old')}])",
                f"you are not allowed to write the annotation {key} in this format. Use `homelab-autoscaler on`",
            ),
            require(
                # A new slot is adopted anyway, and may come from a backup.
                f"oldObject == null || {sets_no('adopted')}",
                f'only the operator can set "adopted" in the annotation {key}. Use `homelab-autoscaler on`',
            ),
            require(
                f"variables.isAuthor || {sets_no('untested')}",
                f'you are not allowed to set "untested" in the annotation {key}. {author_hint}',
            ),
            require(
                f"variables.new.findAll({_FORCED_AT!r}).all(at, at in variables.old.findAll({_FORCED_AT!r})) || "
                f"{_may(FORCE, NodeClaim.resource)}",
                f"you are not allowed to force a shutdown. {_grant_hint(FORCE, NodeClaim.resource, 'admin')}",
            ),
            require(
                f"variables.isAuthor || variables.new.findAll({off!r}) == variables.old.findAll({off!r}) && "
                f"variables.new.matches({paused!r}) == variables.old.matches({paused!r}) || "
                f"{_may(KEEP_OFF, slots, _NAME)}",
                f"you are not allowed to set or replace the mode off. {_grant_hint(KEEP_OFF, slots, 'admin')}",
            ),
            require(
                f"variables.isAuthor || variables.new == variables.old || variables.isRestored || "
                f"{_may(KEEP_OFF, slots, _NAME)}",
                "you are not allowed to change the mode yet, because the operator may have to restore the mode off of "
                "this new or replaced slot. Try again when the operator is running",
            ),
        ],
    )


def _claims_policy(conditions: dict[str, str]) -> Policy:
    claims = NodeClaim.resource
    operator_only = [
        str(source.call) for source in SOURCES.values() if source not in {MANUAL, AUTOSCALER, *SCALE_DOWNS}
    ]
    allowed_without_force = {
        f"oldObject != null || object.spec.request.call in {[str(Call.MANUAL), str(Call.INCREASE_SIZE)]}": (
            f'a spec.request.call other than "{Call.MANUAL}" or "{Call.INCREASE_SIZE}"'
        ),
        _keeps("spec.drainTimeout"): "spec.drainTimeout",
        _keeps_finalizer(names.FINALIZER_MACHINE): f"the finalizer {names.FINALIZER_MACHINE}",
        "!has(request.subResource) || request.subResource == ''": "the status",
    }
    hint = _grant_hint(FORCE, claims, "admin")
    return Policy(
        name=f"{MANAGER}-claims",
        rules=[resource_rule(claims.group, claims.plural, f"{claims.plural}/status")],
        conditions=conditions,
        variables={
            "mayForce": _may(FORCE, claims, _NAME),
            **_changed_annotations(),
        },
        validations=[
            require(
                f"oldObject != null || !(object.spec.request.call in {operator_only})",
                f"only the operator can set spec.request.call to one of {', '.join(operator_only)}. "
                f'Use "{Call.MANUAL}"',
            ),
            *(
                require(f"{is_harmless} || variables.mayForce", f"you are not allowed to write {subject}. {hint}")
                for is_harmless, subject in allowed_without_force.items()
            ),
            _require_same_annotations(hint, unless="variables.mayForce"),
        ],
    )


def _reclaims_policy(conditions: dict[str, str]) -> Policy:
    reclaims = NodeReclaim.resource
    return Policy(
        name=f"{MANAGER}-reclaims",
        rules=[resource_rule(reclaims.group, reclaims.plural, operations=_ALL_WRITES)],
        conditions=conditions,
        variables={
            "mayReclaim": _may(RECLAIM, reclaims, _NAME),
            "mayDeleteSlot": _may_delete_slot(_NAME),
            **_changed_annotations(),
        },
        validations=[
            require(
                "variables.mayReclaim || oldObject != null && variables.mayDeleteSlot",
                f"you are not allowed to reclaim or return this machine. {_grant_hint(RECLAIM, reclaims, 'owner')}",
            ),
            require(
                f"object == null || (oldObject == null ? object.spec.source == '{ReclaimSource.MANUAL}' "
                f": {is_unchanged('spec.source')}) || variables.mayDeleteSlot",
                f'only the operator can set spec.source. Omit it, or use "{ReclaimSource.MANUAL}"',
            ),
            _require_same_annotations("Remove it from your manifest", "object == null || variables.mayDeleteSlot"),
        ],
    )


def _schedules_policy(conditions: dict[str, str]) -> Policy:
    templates = ("clusterName", "bootstrapSpec", "infrastructureSpec", "machineTemplate", "version", "nodeTaints")
    created_kinds = {
        "Cluster API Machines": _may_on_machines("create"),
        **{f"the kind in spec.{field}": _may_create(field) for field in ("bootstrapSpec", "infrastructureSpec")},
    }
    return Policy(
        name=f"{MANAGER}-schedules",
        rules=[resource_rule(_SCHEDULES.group, _SCHEDULES.plural)],
        conditions=conditions,
        variables={"keepsTemplates": " && ".join(_keeps(f"spec.{field}") for field in templates)},
        validations=[
            require(
                "!object.spec.killSwitch || oldObject != null && oldObject.spec.killSwitch || "
                f"{_may(FORCE, _SCHEDULES, _NAME)}",
                f"you are not allowed to turn on spec.killSwitch. {_grant_hint(FORCE, _SCHEDULES, 'admin')}",
            ),
            *(
                require(
                    f"has(object.spec.slotRef) || variables.keepsTemplates || {may_create}",
                    f"you are not allowed to create {kind} in this namespace, so a ScheduledMachine cannot do that for "
                    'you. Ask an administrator for the RBAC verb "create" on that resource',
                )
                for kind, may_create in created_kinds.items()
            ),
        ],
    )


def _schedule_reclaims_policy(conditions: dict[str, str]) -> Policy:
    """Return the policy for the parts of a schedule that reclaim or return its machine."""
    reclaims, slot_name = NodeReclaim.resource, f"{_EITHER}.spec.slotRef.name"
    hint = _grant_hint(RECLAIM, reclaims, "owner")
    disabled_by = fivespot.ANNOTATION_RECLAIM_DISABLED
    protected = [disabled_by, fivespot.ANNOTATION_RECLAIM_DISABLED_FIELD, fivespot.ANNOTATION_RETURN_NOW]

    def patterns(obj: str) -> str:
        return f"({obj} != null && has({obj}.spec.killIfCommands) ? {obj}.spec.killIfCommands : [])"

    return Policy(
        name=f"{MANAGER}-schedule-reclaims",
        rules=[resource_rule(_SCHEDULES.group, _SCHEDULES.plural, operations=_ALL_WRITES)],
        conditions=conditions,
        variables={
            **_changed_annotations(exempt=f"!(key in {protected})"),
            "ownsSlot": f"{_may(RECLAIM, reclaims, slot_name)} || {_may_delete_slot(slot_name)}",
            "ownsCapiMachine": f"{_may_on_machines('create')} || {_may_on_machines('delete')}",
            "mayReclaim": (
                f"has({_EITHER}.spec.slotRef) ? variables.ownsSlot "
                f": variables.ownsCapiMachine || {_may(RECLAIM, reclaims, _NAME)}"
            ),
        },
        validations=[
            require(
                f"{patterns('object')} == {patterns('oldObject')} || variables.mayReclaim",
                f"you are not allowed to set or remove spec.killIfCommands, which reclaims the machine. {hint}",
            ),
            require(
                # With an owner that does not exist, the garbage collector would delete the schedule.
                f"object == null || size({patterns('object')}) == 0 || {_keeps('metadata.ownerReferences')} || "
                "variables.mayReclaim",
                f"you are not allowed to change the owners of a schedule that has spec.killIfCommands. {hint}",
            ),
            require(
                f"object == null || !('{disabled_by}' in variables.before) || "
                f"{enables_no_schedule('oldObject', 'object')} || variables.mayReclaim",
                f"you are not allowed to enable this schedule, which returns the reclaimed machine. {hint}",
            ),
            _require_same_annotations(hint, unless="object == null || variables.mayReclaim"),
        ],
    )


def _jobs_policy(conditions: dict[str, str]) -> Policy:
    """Return the policy for Jobs that have the variables, labels or owners of the operator's Jobs.

    It also covers Jobs that imitate a Wake-on-LAN Job. Their pods could start while Wake-on-LAN is being enabled.
    """
    slots = Node.resource

    def is_power_job(job: str) -> str:
        labels, container = metadata_map(job, "labels"), f"{job}.spec.template.spec.containers[0]"
        return (
            f"'{names.LABEL_NODE}' in {labels} || '{names.LABEL_JOB_TYPE}' in {labels} && "
            f"{or_default(f'{job}.metadata.ownerReferences', '[]')}.exists(owner, owner.kind == '{slots.kind}') || "
            f"{or_default(f'{container}.env', '[]')}.exists(entry, entry.name in {[ENV_JOB_TYPE, ENV_SLOT]}) || "
            f"{or_default(f'{job}.spec.template.spec.hostNetwork', 'false')} && has({container}.command) && "
            f"{container}.command in {[list(COMMAND), list(PROBE_COMMAND)]}"
        )

    return Policy(
        name=f"{MANAGER}-power-jobs",
        rules=[resource_rule("batch", "jobs")],
        conditions=conditions,
        variables={"isPowerJob": f"{is_power_job('object')} || oldObject != null && ({is_power_job('oldObject')})"},
        validations=[
            require(
                # A slot author already decides what these Jobs run. The garbage collector passes this check too.
                f"!variables.isPowerJob || {_may('update', slots)}",
                f"only the operator can create or change a power Job. To run your own Job, remove the label "
                f"{names.LABEL_NODE}, the variables {ENV_JOB_TYPE} and {ENV_SLOT}, and owners of the kind Node. "
                "Do not run a power driver with hostNetwork",
            )
        ],
    )


def _other_controllers_policy() -> Policy:
    """Return the policy for the Leases that pause the operator, from any namespace."""
    leases = [other.lease for other in OTHER_CONTROLLERS]
    return Policy(
        name=f"{MANAGER}-other-controllers",
        rules=[{**resource_rule("coordination.k8s.io", "leases"), "resourceNames": leases}],
        validations=[
            require(
                f"{_NAME} != '{other.lease}' || authorizer.group('{other.resource.group}')"
                f".resource('{other.resource.plural}').check('update').allowed()",
                f"a Lease named {other.lease} pauses all {other.objects}, so it needs permission to update them in all "
                "namespaces. Use another name",
            )
            for other in OTHER_CONTROLLERS
        ],
    )


def _is_allowed(verb: str, group: str, resource: str, name: str = "") -> str:
    """Return a CEL expression that checks a permission in the request's namespace. All arguments but `verb` are CEL.

    The API server's cost limit allows two such checks in one expression.
    """
    named = f".name({name})" if name else ""
    target = f"authorizer.group({group}).resource({resource}).namespace(request.namespace){named}"
    return f"{target}.check('{verb}').allowed()"


def _may(verb: str, resource: ResourceInfo, name: str = "") -> str:
    return _is_allowed(verb, f"'{resource.group}'", f"'{resource.plural}'", name)


def _may_delete_slot(name: str) -> str:
    """Return a CEL expression that is true for users who can end a reclaim anyway, by deleting its slot.

    These include the garbage collector and the namespace controller, whatever their usernames are.
    """
    return _may("delete", Node.resource, name)


def _may_on_machines(verb: str) -> str:
    return _is_allowed(verb, "'cluster.x-k8s.io'", "'machines'")


def _may_create(field: str) -> str:
    """Return a CEL expression that is true if the user may create the kind of an embedded object.

    A policy cannot look up a kind's resource name. With an irregular plural, only a wildcard permission passes.
    """
    group, resource = f"object.spec.{field}.apiVersion.split('/')[0]", f"object.spec.{field}.kind.lowerAscii() + 's'"
    return _is_allowed("create", group, resource)


def _keeps(path: str) -> str:
    """Return a CEL expression that is true unless the request sets, changes or removes an optional field."""
    return f"(oldObject == null ? !has(object.{path}) : {is_unchanged(path)})"


def _keeps_finalizer(finalizer: str) -> str:
    def has_finalizer(obj: str) -> str:
        return f"({obj} != null && has({obj}.metadata.finalizers) && '{finalizer}' in {obj}.metadata.finalizers)"

    return f"{has_finalizer('object')} == {has_finalizer('oldObject')}"


def _changed_annotations(exempt: str = "false") -> dict[str, str]:
    """Return variables of which `changed` lists the project's annotations that the request sets, changes or removes.

    Annotations are selected by prefix, so that new ones are protected too. `exempt` is a CEL condition on `key`.
    """
    domains = (names.GROUP, names.OPERATOR_DOMAIN, fivespot.GROUP)
    is_ours = " || ".join(f"key.startsWith('{domain}/')" for domain in domains)
    return {
        "before": metadata_map("oldObject", "annotations"),
        "after": metadata_map("object", "annotations"),
        "changed": f"{changed_keys('variables.before', 'variables.after')}.filter(key, ({is_ours}) && !({exempt}))",
    }


def _require_same_annotations(fix: str, unless: str) -> JsonObject:
    problem = "you are not allowed to write the annotation"
    return {
        **require(f"{unless} || size(variables.changed) == 0", f"{problem}s of the operator. {fix}"),
        "messageExpression": f"'{problem} ' + variables.changed[0] + '. {fix}'",
    }


def _grant_hint(verb: str, resource: ResourceInfo, role: str) -> str:
    return f'Grant the RBAC verb "{verb}" on "{resource.plural}", for example with the ClusterRole {MANAGER}-{role}'
