import pytest

from kube_sandbox.apiserver.patch.json_patch import JsonPatchError, apply


def test_missing_key_equals_null_in_test_operation():
    document = {"metadata": {"uid": "a"}, "spec": {"suspend": True}}

    patched = apply(
        document,
        [
            {"op": "test", "path": "/metadata/deletionTimestamp", "value": None},
            {"op": "replace", "path": "/spec/suspend", "value": False},
        ],
    )

    assert patched["spec"] == {"suspend": False}


@pytest.mark.parametrize(
    ("path", "value"),
    [("/metadata/uid", None), ("/metadata/missing", "x"), ("/missing/uid", None), ("/list/3", None)],
)
def test_failed_test_operation_rejects_patch(path, value):
    with pytest.raises(JsonPatchError):
        apply({"metadata": {"uid": "a"}, "list": []}, [{"op": "test", "path": path, "value": value}])
