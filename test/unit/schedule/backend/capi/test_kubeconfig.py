"""Parsing the kubeconfig of a workload cluster, whose author is not trusted."""

import base64

import orjson
import pytest
from capi.workload import TOKEN, kubeconfig

from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import KubeconfigError, parse_kubeconfig
from kube_sandbox.apiserver.transport.certificates import self_signed

USER_FIELDS = ("exec", "auth-provider", "tokenFile", "client-certificate", "client-key", "password", "as", "as-groups")
CLUSTER_FIELDS = ("certificate-authority", "proxy-url")


def encode(content):
    return base64.b64encode(content).decode()


def with_unused_user(name, user):
    document = orjson.loads(kubeconfig())
    document["users"].append({"name": name, "user": user})
    return orjson.dumps(document)


REJECTED = {
    **{name: (kubeconfig(**{name: TOKEN}), f"field {name} is not allowed") for name in USER_FIELDS},
    **{name: (kubeconfig(cluster={name: TOKEN}), f"field {name} is not allowed") for name in CLUSTER_FIELDS},
    "insecure": (kubeconfig(cluster={"insecure-skip-tls-verify": True}), "insecure-skip-tls-verify is not allowed"),
    "switch": (kubeconfig(cluster={"insecure-skip-tls-verify": TOKEN}), "is not true or false"),
    "tag": (f"token: !{TOKEN} a".encode(), "invalid YAML in line 1"),
    "empty-exec": (kubeconfig(exec={}), "field exec is not allowed"),
    "unused-exec": (with_unused_user("other", {"exec": {"command": TOKEN}}), "field exec is not allowed"),
    "same-name": (with_unused_user("main", {"token": TOKEN}), "two users have the same name"),
    "unknown": (kubeconfig(**{TOKEN: "1"}), "a user has an unknown field"),
    "http": (kubeconfig("http://workload"), "not an HTTPS address"),
    "login-in-url": (kubeconfig(f"https://user:{TOKEN}@workload"), "not an HTTPS address"),
    "port": (kubeconfig(f"https://workload:{TOKEN}"), "not an HTTPS address"),
    "anonymous": (kubeconfig(token=""), "no credentials"),
    "header-injection": (kubeconfig(token=f"{TOKEN}\r\nImpersonate-User: admin"), "token contains a space"),
    "token-type": (kubeconfig(token=[TOKEN]), "token is not a string"),
    "base64": (kubeconfig(**{"client-key-data": "a"}), "client-key-data is not base64"),
    "ca": (kubeconfig(cluster={"certificate-authority-data": encode(TOKEN.encode())}), "not a PEM certificate"),
    "key": (kubeconfig(**{"client-key-data": encode(TOKEN.encode())}), "its unencrypted key"),
    "no-context": (b"{}", "the current context"),
    "syntax": (f"token: [{TOKEN}".encode(), "invalid YAML in line 2"),
    "alias": (b"a: &a [" + b"1," * 99 + b"]\nb: [" + b"*a," * 99 + b"]", "limit of 2,000 values"),
    "nesting": (b"a: " + b"[" * 20 + b"]" * 20, "more than 16 levels"),
    "many-values": (b"a: [" + b"1," * 2000 + b"]", "limit of 2,000 values"),
    "server-name": (kubeconfig(cluster={"tls-server-name": f"{TOKEN}..lan"}), "tls-server-name is not a host name"),
    "date": (b"a: 2026-13-01", "the current context"),
    "users-type": (b"users: [1]", "users is not a list of entries"),
    "size": (b" " * 65537, "limit of 64 KiB"),
}


@pytest.mark.parametrize("case", REJECTED)
def test_unsafe_or_invalid_kubeconfig_is_rejected_without_quoting_it(case):
    content, message = REJECTED[case]
    with pytest.raises(KubeconfigError, match=message) as raised:
        parse_kubeconfig(content).tls_context()
    assert TOKEN not in str(raised.value)


def test_client_certificate_and_fields_that_are_turned_off_are_accepted():
    pair = self_signed("")
    user = {"token": None, "exec": None, "client-certificate-data": encode(pair.certificate)}
    cluster = {"insecure-skip-tls-verify": False, "certificate-authority-data": encode(pair.certificate)}
    parsed = parse_kubeconfig(kubeconfig("https://api:6443/", cluster, **user, **{"client-key-data": encode(pair.key)}))
    assert (parsed.server, parsed.key, repr(parsed)) == ("https://api:6443", pair.key, "Kubeconfig()")
    assert parsed.tls_context().cert_store_stats()["x509"] == 1
