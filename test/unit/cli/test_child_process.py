"""The exit codes of `run MACHINE -- COMMAND`."""

import pytest

from homelab_autoscaler.cli import child_process
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.cli.errors import CommandError


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ("m -- no-such-program", 127, "command not found"),
        ("m -- -o=x", 127, '"-o=x"'),
        ("m -- /etc/passwd", 126, "not an executable file"),
        ("m --", 2, "give a command"),
        ("m", 2, "give a command"),
        ("-- true", 2, "MACHINE"),
    ],
)
def test_bad_input_is_rejected_before_the_cluster_is_contacted(capsys, arguments, code, message):
    assert main(["run", "--kubeconfig=/missing", *arguments.split()]) == code
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(("script", "code"), [("exit 7", 7), ("kill -9 $$", 137), ("kill $PPID; exec sleep 30", 143)])
def test_exit_code_is_the_one_that_a_shell_reports(script, code):
    assert child_process.run(["sh", "-c", script]) == code


def test_script_without_an_interpreter_is_reported(tmp_path):
    script = tmp_path / "backup"
    script.write_text("#!/missing\n")
    script.chmod(0o755)
    with pytest.raises(CommandError, match="#! line"):
        child_process.run([str(script)])
