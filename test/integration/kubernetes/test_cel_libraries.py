"""Tests of the Kubernetes CEL libraries in CRD validation rules."""

import pytest

from kube_sandbox.apimachinery.status import ApiStatusError

# Columns: rule, valid value, invalid value.
BASE_RULES = [
    ("self.find('[0-9]+') == '12'", "a12b3", "ab"),
    ("self.findAll('[0-9]+').size() == 2", "a12b3", "a1"),
    ("self.findAll('[0-9]', 1) == ['1']", "12", "21"),
    ("'%s!'.format([self]) == 'a!'", "a", "b"),
    ("[1, int(self)].isSorted()", "2", "0"),
    ("[1, 2, 2].indexOf(int(self)) == 1", "2", "3"),
    ("[1, 2, 2].lastIndexOf(int(self)) == 2", "2", "3"),
    ("self.indexOf('b') == 1", "ab", "b"),
    ("[1, 2, int(self)].sum() == 6", "3", "4"),
    ("[1, 2, int(self)].max() == 3", "3", "1"),
    ("isQuantity(self)", "1Gi", "1 Gi"),
    ("quantity(self).isGreaterThan(quantity('1Gi'))", "2000Mi", "1000Mi"),
    ("quantity(self).isLessThan(quantity('1'))", "500m", "1"),
    ("quantity(self).compareTo(quantity('1000m')) == 0", "1", "2"),
    ("quantity(self).isInteger() && quantity(self).asInteger() == 1000", "1k", "1.5"),
    ("quantity(self).add(quantity('1')).sub(1).isGreaterThan(quantity('0'))", "1m", "-1m"),
    ("isURL(self)", "https://a.example/x", "a.example"),
    ("url(self).getScheme() == 'https'", "https://a", "http://a"),
    ("url(self).getHost() == 'a:80' && url(self).getPort() == '80'", "http://a:80/", "http://a/"),
    ("url(self).getHostname() == '::1'", "http://[::1]:80/", "http://127.0.0.1/"),
    ("url(self).getEscapedPath() == '/x%20y'", "http://a/x%20y", "http://a/x"),
    ("url(self).getQuery()['k'] == ['1', '2']", "http://a/?k=1&k=2", "http://a/?k=1"),
]
ADDRESS_RULES = [
    ("isIP(self)", "::1", "1.2.3"),
    ("ip(self).family() == 6", "::1", "1.2.3.4"),
    ("isCIDR(self)", "10.0.0.0/8", "10.0.0.0"),
    ("cidr('10.0.0.0/8').containsIP(self)", "10.1.2.3", "11.0.0.1"),
    ("cidr(self).prefixLength() == 8", "10.0.0.0/8", "10.0.0.0/9"),
]
# Older servers estimate an unbounded cost for comparing two quantities.
EQUALITY_RULES = [("quantity(self) == quantity('1Gi')", "1024Mi", "1G")]
RULES_BY_MINOR_VERSION = {30: BASE_RULES, 31: ADDRESS_RULES, 32: EQUALITY_RULES}
RULES = [(minor, *case) for minor, cases in RULES_BY_MINOR_VERSION.items() for case in cases]


@pytest.fixture(scope="session")
def crd_with_rules(define, control_plane):
    """Create a CRD with only the rules that this server supports. One unsupported rule would invalidate it."""
    properties = {
        f"f{number}": {"type": "string", "maxLength": 30, "x-kubernetes-validations": [{"rule": rule}]}
        for number, (minor, rule, _, _) in enumerate(RULES)
        if minor <= control_plane.minor
    }
    define("ruleds", "Ruled", {"type": "object", "properties": {"spec": {"type": "object", "properties": properties}}})


@pytest.mark.parametrize(
    "number",
    [
        pytest.param(number, id=rule, marks=pytest.mark.kubernetes_since(f"1.{minor}"))
        for number, (minor, rule, _, _) in enumerate(RULES)
    ],
)
def test_rule_accepts_valid_and_rejects_invalid_value(api, namespace, crd_with_rules, number):
    _, rule, good, bad = RULES[number]
    path = f"/apis/test.example.dev/v1/namespaces/{namespace}/ruleds"
    type_meta = {"apiVersion": "test.example.dev/v1", "kind": "Ruled"}
    api.create(path, {**type_meta, "metadata": {"name": "good"}, "spec": {f"f{number}": good}})
    with pytest.raises(ApiStatusError) as caught:
        api.create(path, {**type_meta, "metadata": {"name": "bad"}, "spec": {f"f{number}": bad}})
    causes = [(cause["reason"], cause["field"]) for cause in caught.value.status["details"]["causes"]]
    assert causes == [("FieldValueInvalid", f"spec.f{number}")]
    assert f"failed rule: {rule}" in caught.value.status["message"]
