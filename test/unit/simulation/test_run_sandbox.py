import pytest

from homelab_autoscaler.cli.errors import UsageError
from homelab_simulation.run_sandbox import SandboxFlags, run


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"time_factor": 0}, "speed 0 must be greater than 0"),
        ({"file": "none.yaml"}, "none.yaml: No such file or directory"),
        ({"file": "bad.yaml"}, 'bad.yaml: machines[0].capacity.memory: quantity "16 cores" is invalid'),
        ({"file": "good.yaml", "names": ("a",)}, 'machine "a" is defined twice'),
        ({"attach": "none.kubeconfig"}, "none.kubeconfig: No such file or directory"),
    ],
)
def test_invalid_sandbox_flags_raise_usage_error(tmp_path, flags, message):
    (tmp_path / "bad.yaml").write_text("- name: a\n  capacity: {memory: 16 cores}\n")
    (tmp_path / "good.yaml").write_text("- name: a\n")
    paths = {name: tmp_path / value for name, value in flags.items() if name in ("file", "attach")}
    with pytest.raises(UsageError) as error:
        run(SandboxFlags(**{**flags, **paths}))
    assert message in str(error.value)
