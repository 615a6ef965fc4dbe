"""Tests of RBAC, bearer tokens and impersonation."""

import uuid

import pytest
from runtime_helpers import eventually

from kube_sandbox.apimachinery.status import ApiStatusError

RBAC = "/apis/rbac.authorization.k8s.io/v1"


def rule(verbs, resources, group="", **more):
    return {"apiGroups": [group], "resources": resources.split(), "verbs": verbs.split(), **more}


@pytest.fixture
def user():
    return f"user-{uuid.uuid4().hex[:10]}"


@pytest.fixture
def grant(api, namespace, user):
    """Return a function that grants the user a Role in the test namespace."""

    def grant_role(name, *rules):
        rbac_path = f"{RBAC}/namespaces/{namespace}"
        api.create(f"{rbac_path}/roles", {"metadata": {"name": name}, "rules": list(rules)})
        subject = {"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": user}
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name}
        binding = {"metadata": {"name": name}, "roleRef": reference, "subjects": [subject]}
        api.create(f"{rbac_path}/rolebindings", binding)

    return grant_role


def assert_forbidden(action, text):
    with pytest.raises(ApiStatusError) as caught:
        action()
    assert (caught.value.code, caught.value.reason) == (403, "Forbidden")
    assert text in caught.value.status["message"]


def test_role_grants_verbs_in_its_namespace_until_binding_is_deleted(
    control_plane, api, namespace, config_maps, user, grant, retry_until_accepted
):
    grant("reader", rule("get list", "configmaps"))
    reader = control_plane.api(user)
    assert retry_until_accepted(lambda: reader.list(config_maps), "the role takes effect")["items"] == []
    pods = f"/api/v1/namespaces/{namespace}/pods"
    for path in ("/api/v1/namespaces/kube-system/configmaps", "/api/v1/configmaps", pods):
        assert_forbidden(lambda path=path: reader.list(path), f'User "{user}" cannot list resource')
    assert_forbidden(lambda: reader.list(config_maps, watch=True), "cannot watch resource")
    api.delete(f"{RBAC}/namespaces/{namespace}/rolebindings/reader")

    eventually(lambda: reader.request("GET", config_maps).status == 403, 30, what="the role is taken back")


def test_status_permission_does_not_cover_the_object(control_plane, api, namespace, user, grant, retry_until_accepted):
    pods = f"/api/v1/namespaces/{namespace}/pods"
    api.create(pods, {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
    grant("keeper", rule("patch", "pods/status"))
    status_writer = control_plane.api(user)
    retry_until_accepted(
        lambda: status_writer.patch(f"{pods}/p/status", {"status": {"phase": "Running"}}), "the role takes effect"
    )
    change = {"metadata": {"labels": {"a": "b"}}}
    assert_forbidden(lambda: status_writer.patch(f"{pods}/p", change), 'cannot patch resource "pods" in')


def test_privilege_escalation_is_denied(control_plane, namespace, user, grant, retry_until_accepted):
    grant("granter", rule("create", "roles", "rbac.authorization.k8s.io"), rule("get", "pods"))
    granter = control_plane.api(user)
    roles = f"{RBAC}/namespaces/{namespace}/roles"
    held = {"metadata": {"name": "same"}, "rules": [rule("get", "pods")]}
    retry_until_accepted(lambda: granter.create(roles, held), "the role takes effect")
    more = {"metadata": {"name": "x"}, "rules": [rule("*", "pods")]}
    assert_forbidden(lambda: granter.create(roles, more), "attempting to grant RBAC permissions not currently held")


def test_tokens_authenticate_and_only_admins_can_impersonate(
    control_plane, wire, api, namespace, user, grant, retry_until_accepted
):
    path = f"/api/v1/namespaces/{namespace}/secrets"

    def status_code(**headers):
        return wire.send("GET", path, **headers)[0]

    assert status_code(Authorization="") == 403
    assert status_code(Authorization="Bearer nonsense") == 401
    assert status_code() == 200
    other = control_plane.api(user)
    assert other.request("GET", path).status == 403
    grant("lister", rule("list", "secrets"))
    retry_until_accepted(lambda: other.list(path), "the role takes effect")
    assert status_code(Impersonate_User=user) == 200
    assert status_code(Impersonate_User="nobody") == 403
    assert other.request("GET", path, headers={"Impersonate-User": "system:admin"}).status == 403
    assert wire.send("GET", "/healthz", Authorization="")[0] == 200


def test_service_account_belongs_to_its_namespace_group(control_plane, api, namespace, retry_until_accepted):
    api.create(f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "robot"}})
    robot = control_plane.api(f"system:serviceaccount:{namespace}:robot")
    path = f"/api/v1/namespaces/{namespace}/secrets"
    assert_forbidden(
        lambda: robot.list(path), f'User "system:serviceaccount:{namespace}:robot" cannot list resource "secrets"'
    )
    rbac_path = f"{RBAC}/namespaces/{namespace}"
    api.create(f"{rbac_path}/roles", {"metadata": {"name": "all"}, "rules": [rule("list", "secrets")]})
    subject = {"kind": "Group", "apiGroup": "rbac.authorization.k8s.io", "name": f"system:serviceaccounts:{namespace}"}
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "all"}
    api.create(f"{rbac_path}/rolebindings", {"metadata": {"name": "all"}, "roleRef": reference, "subjects": [subject]})
    retry_until_accepted(lambda: robot.list(path), "the role takes effect for the group")


def test_resource_name_rule_allows_listing_only_that_name(
    control_plane, api, config_maps, user, grant, retry_until_accepted
):
    for name in ("one", "other"):
        api.create(config_maps, {"metadata": {"name": name}})
    grant("reader", rule("list watch deletecollection", "configmaps", resourceNames=["one"]))
    reader = control_plane.api(user)
    for selector in ("metadata.name=one", "metadata.name==one", "metadata.name!=other,metadata.name=one"):
        found = retry_until_accepted(
            lambda selector=selector: reader.list(config_maps, fieldSelector=selector), "the role takes effect"
        )
        assert [item["metadata"]["name"] for item in found["items"]] == ["one"]
    for selector in ("", "metadata.name=other", "metadata.name!=other", "metadata.name=a/b"):
        assert_forbidden(
            lambda selector=selector: reader.list(config_maps, fieldSelector=selector), "cannot list resource"
        )
    assert_forbidden(lambda: reader.list(config_maps, watch=True), "cannot watch resource")
    assert_forbidden(
        lambda: reader.delete(config_maps, fieldSelector="metadata.name=one"), "cannot deletecollection resource"
    )
