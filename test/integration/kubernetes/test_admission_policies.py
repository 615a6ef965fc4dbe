"""Tests of ValidatingAdmissionPolicy."""

import pytest
from runtime_helpers import eventually

from kube_sandbox.apimachinery.status import ApiStatusError

GROUP = "/apis/admissionregistration.k8s.io/v1"
POLICIES = f"{GROUP}/validatingadmissionpolicies"
BINDINGS = f"{GROUP}/validatingadmissionpolicybindings"


def rule(*, resources=("configmaps",), operations=("CREATE", "UPDATE"), **more):
    return {
        "apiGroups": [""],
        "apiVersions": ["v1"],
        "operations": list(operations),
        "resources": list(resources),
        **more,
    }


def policy(name, **spec):
    validations = [{"expression": "object.data.colour != 'red'", "message": "no red"}]
    constraints = {"resourceRules": [rule()]}
    return {"metadata": {"name": name}, "spec": {"matchConstraints": constraints, "validations": validations, **spec}}


def binding(name, **spec):
    return {"metadata": {"name": name}, "spec": {"policyName": name, "validationActions": ["Deny"], **spec}}


@pytest.fixture
def enforce_policy(api, namespace, config_maps):
    """Return a function that installs a policy in the test namespace and waits until it is enforced.

    An extra validation that denies the name "probe" shows when the policy is active.
    """
    in_test_namespace = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}

    def enforce(binding_spec=None, **spec):
        body = policy(namespace, **spec)
        probe = {
            "expression": "object == null || !has(object.metadata) || object.metadata.name != 'probe'",
            "message": "in force",
        }
        body["spec"]["validations"] = [probe, *body["spec"]["validations"]]
        api.create(POLICIES, body)
        api.create(BINDINGS, binding(namespace, matchResources=in_test_namespace, **(binding_spec or {})))

        def applied():
            try:
                api.create(config_maps, {"metadata": {"name": "probe"}, "data": {"colour": "blue"}}, dryRun="All")
            except ApiStatusError as error:
                return "in force" in str(error)
            return False

        eventually(applied, 60, what="the policy is applied")

    yield enforce
    api.delete(f"{BINDINGS}/{namespace}")
    api.delete(f"{POLICIES}/{namespace}")


def colour(name, value):
    return {"metadata": {"name": name}, "data": {"colour": value}}


def test_denied_object_is_not_stored_and_error_has_message(api, namespace, enforce_policy, config_maps):
    enforce_policy()
    with pytest.raises(ApiStatusError) as caught:
        api.create(config_maps, colour("a", "red"))
    text = f"ValidatingAdmissionPolicy '{namespace}' with binding '{namespace}' denied request: no red"
    assert caught.value.status == {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": f'configmaps "a" is forbidden: {text}',
        "reason": "Invalid",
        "details": {"name": "a", "kind": "configmaps", "causes": [{"message": text}]},
        "code": 422,
    }
    api.create(config_maps, colour("a", "blue"))
    with pytest.raises(ApiStatusError, match="no red"):
        api.patch(f"{config_maps}/a", {"data": {"colour": "red"}})
    assert api.get(f"{config_maps}/a")["data"] == {"colour": "blue"}
    api.delete(f"{config_maps}/a")


def test_policy_sets_reason_and_message_expression(api, enforce_policy, config_maps):
    validation = {
        "expression": "variables.colour in variables.allowed",
        "messageExpression": "request.operation + ': ' + variables.colour + ' is none of ' + variables.allowed[0]",
        "reason": "Forbidden",
    }
    variables = [
        {"name": "colour", "expression": "object.data.colour"},
        {"name": "allowed", "expression": "['blue', variables.colour == 'green' ? 'green' : 'blue']"},
    ]
    enforce_policy(variables=variables, validations=[validation])
    api.create(config_maps, colour("a", "green"))
    with pytest.raises(ApiStatusError, match="CREATE: red is none of blue") as caught:
        api.create(config_maps, colour("b", "red"))
    assert (caught.value.code, caught.value.reason) == (403, "Forbidden")


def test_policy_applies_only_when_all_match_conditions_hold(api, enforce_policy, config_maps):
    conditions = [
        {"name": "never-for-others", "expression": "object.metadata.name.startsWith('p')"},
        {"name": "fails-for-others", "expression": "object.metadata.name == 'probe' || object.data.strict == 'yes'"},
    ]
    enforce_policy(matchConditions=conditions)
    # The second condition fails to evaluate here, but the first is false, so the policy is skipped.
    api.create(config_maps, colour("a", "red"))
    with pytest.raises(ApiStatusError, match="no such key") as caught:
        api.create(config_maps, colour("p", "red"))
    assert (caught.value.code, caught.value.reason) == (422, "Invalid")


@pytest.mark.parametrize(("failure_policy", "is_denied"), [("Fail", True), ("Ignore", False)])
def test_expression_error_follows_failure_policy(api, enforce_policy, config_maps, failure_policy, is_denied):
    variables = [{"name": "size", "expression": "object.data.size"}]
    validations = [{"expression": "object.metadata.name == 'small' || variables.size != '9'"}]
    enforce_policy(failurePolicy=failure_policy, variables=variables, validations=validations)
    api.create(config_maps, colour("small", "blue"))
    if is_denied:
        with pytest.raises(ApiStatusError, match="resulted in error"):
            api.create(config_maps, colour("a", "blue"))
    else:
        api.create(config_maps, colour("a", "blue"))
    with pytest.raises(ApiStatusError, match="failed expression: object"):
        api.create(config_maps, {"metadata": {"name": "b"}, "data": {"size": "9"}})


PARAMETERS = {"paramKind": {"apiVersion": "v1", "kind": "ConfigMap"}}
SAME_COLOUR = {"expression": "params == null || object.data.colour == params.data.colour", "message": "another colour"}


def parameters(action="Deny", **ref):
    return {"paramRef": {"parameterNotFoundAction": action, **ref}}


def test_policy_uses_params_named_by_binding(api, namespace, enforce_policy, config_maps):
    api.create(config_maps, colour("wanted", "blue"))
    enforce_policy(parameters(name="wanted", namespace=namespace), **PARAMETERS, validations=[SAME_COLOUR])
    with pytest.raises(ApiStatusError, match="another colour"):
        api.create(config_maps, colour("a", "red"))
    api.create(config_maps, colour("a", "blue"))
    # The policy also applies to its own parameter object.
    api.delete(f"{config_maps}/wanted")

    def reports_missing_params():
        with pytest.raises(ApiStatusError) as caught:
            api.create(config_maps, colour("b", "blue"), dryRun="All")
        return "failed to configure binding: no params found for policy binding with `Deny`" in str(caught.value)

    eventually(reports_missing_params, 60, what="the missing params are reported")


def test_missing_params_allow_request_when_action_is_allow(api, namespace, enforce_policy, config_maps):
    # Use a different paramKind from the previous test. Once no binding uses a built-in kind, a real server stops
    # watching that kind until it restarts (kubernetes#130887).
    accounts = f"/api/v1/namespaces/{namespace}/serviceaccounts"
    api.create(accounts, {"metadata": {"name": "one", "labels": {"colour": "blue"}}})
    chosen = parameters("Allow", selector={"matchLabels": {"colour": "blue"}})
    same = {**SAME_COLOUR, "expression": "object.data.colour == params.metadata.labels.colour"}
    enforce_policy(chosen, paramKind={"apiVersion": "v1", "kind": "ServiceAccount"}, validations=[same])
    with pytest.raises(ApiStatusError, match="another colour"):
        api.create(config_maps, colour("a", "red"))
    api.delete(f"{accounts}/one")

    def allowed():
        try:
            api.create(config_maps, colour("a", "red"), dryRun="All")
        except ApiStatusError:
            return False
        return True

    eventually(allowed, 60, what="the policy has no params")


def test_binding_can_omit_param_ref(api, enforce_policy, config_maps):
    # A third paramKind, because of kubernetes#130887.
    enforce_policy(paramKind={"apiVersion": "v1", "kind": "Secret"}, validations=[SAME_COLOUR])
    api.create(config_maps, colour("a", "red"))


def test_policy_can_deny_pod_connections(api, wire, namespace, enforce_policy):
    connecting = rule(resources=["pods/exec", "pods/portforward"], operations=["CONNECT"])
    constraints = {"resourceRules": [rule(), connecting]}
    deny_connect = {"expression": "request.operation != 'CONNECT'", "message": "no shell", "reason": "Forbidden"}
    enforce_policy(matchConstraints=constraints, validations=[deny_connect])
    pods = f"/api/v1/namespaces/{namespace}/pods"
    api.create(pods, {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
    for path in ("exec?command=sh", "portforward?ports=80"):
        status, response = wire.send("POST", f"{pods}/p/{path}")
        assert (status, response["reason"]) == (403, "Forbidden")
        assert response["message"].endswith("denied request: no shell")
    assert wire.send("POST", f"{pods}/p/attach")[0] != 403


def test_old_object_is_available_on_update_and_delete(api, enforce_policy, config_maps):
    constraints = {"resourceRules": [rule(operations=["*"])]}
    validations = [
        {
            "expression": "request.operation != 'DELETE' || object == null && oldObject.data.colour != 'gold'",
            "message": "gold stays",
        },
        {
            "expression": "request.operation != 'UPDATE' || object.data.colour == oldObject.data.colour",
            "message": "no other colour",
        },
    ]
    enforce_policy(matchConstraints=constraints, validations=validations)
    api.create(config_maps, colour("a", "gold"))
    with pytest.raises(ApiStatusError, match="no other colour"):
        api.patch(f"{config_maps}/a", {"data": {"colour": "tin"}})
    api.patch(f"{config_maps}/a", {"data": {"size": "1"}})
    with pytest.raises(ApiStatusError, match="gold stays"):
        api.delete(f"{config_maps}/a")
    assert api.get(f"{config_maps}/a")["data"] == {"colour": "gold", "size": "1"}


def test_policy_matches_resource_names_and_exclusions(api, enforce_policy, config_maps):
    rules = {
        "resourceRules": [rule(resourceNames=["probe", "a", "b"])],
        "excludeResourceRules": [rule(resourceNames=["b"])],
    }
    enforce_policy(matchConstraints=rules)
    with pytest.raises(ApiStatusError, match="no red"):
        api.create(config_maps, colour("a", "red"))
    api.create(config_maps, colour("b", "red"))
    api.create(config_maps, colour("c", "red"))


def test_authorizer_checks_the_permissions_of_the_requesting_user(api, control_plane, enforce_policy, config_maps):
    check = "authorizer.group('').resource('configmaps').namespace(request.namespace).name(request.name).check('paint')"
    enforce_policy(validations=[{"expression": f"{check}.allowed()", "message": "may not paint"}])
    rbac = config_maps.replace("/api/v1", "/apis/rbac.authorization.k8s.io/v1").removesuffix("/configmaps")
    on_config_maps = {"apiGroups": [""], "resources": ["configmaps"]}
    rules = [{**on_config_maps, "verbs": ["create"]}, {**on_config_maps, "verbs": ["paint"], "resourceNames": ["a"]}]
    api.create(f"{rbac}/roles", {"metadata": {"name": "painter"}, "rules": rules})
    subject = {"subjects": [{"kind": "User", "name": "painter"}], "roleRef": {"kind": "Role", "name": "painter"}}
    api.create(f"{rbac}/rolebindings", {"metadata": {"name": "painter"}, **subject})
    painter = control_plane.api("painter")
    eventually(lambda: painter.request("POST", config_maps, body=colour("a", "red")).status == 201, 60, what="allowed")
    with pytest.raises(ApiStatusError, match="may not paint"):
        painter.create(config_maps, colour("b", "red"))
