"""The seeds of each fuzz target, and the inputs that once made it fail, pass without atheris."""

import fuzz_target
import pytest
from fuzz_table import TARGETS
from fuzz_target import REGRESSIONS, Target, TimeLimitExceeded

each_target = pytest.mark.parametrize("target", TARGETS, ids=lambda target: target.name)


@each_target
def test_seeds_and_regressions_pass(target):
    for data in target.short_inputs():
        target.check(data)


@each_target
def test_first_seed_is_accepted(target):
    """A target that rejects everything would never fail."""
    target.run(target.short_inputs()[0])


def test_every_regression_belongs_to_a_target():
    assert {path.name for path in REGRESSIONS.iterdir()} <= {target.name for target in TARGETS}


@pytest.mark.parametrize(("parse", "failure"), [(float, AssertionError), ({}.pop, KeyError)])
def test_long_message_and_unexpected_exception_are_detected(parse, failure):
    with pytest.raises(failure):
        Target("faulty", parse, (ValueError,), []).check("«1»x".encode())


def test_quadratic_parser_is_interrupted(monkeypatch):
    monkeypatch.setattr(fuzz_target, "MAX_CPU_SECONDS", 0.05)
    target = Target("faulty", lambda data: [sum(data) for _ in data], (Exception,), [])
    with pytest.raises(TimeLimitExceeded):
        target.check("«1»".encode())
