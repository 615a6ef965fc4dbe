"""The --suite option puts every test into exactly one suite."""

import re
from collections import Counter

import pytest

SOURCE = """
import pytest

def test_plain(): ...

@pytest.mark.slow
def test_slow(): ...

@pytest.mark.slow
@pytest.mark.exhaustive
def test_exhaustive(): ...

@pytest.mark.matrix(short=2)
@pytest.mark.parametrize("case", range(80))
def test_matrix(case): ...

@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("case", range(4))
def test_slow_matrix(case): ...
"""


def passed(run_pytest, suite, source=SOURCE):
    result = run_pytest("suites", {"test_all.py": source}, f"--suite={suite}")
    return re.findall(r"^PASSED .*::(\w+)(\S*)$", result.stdout, re.MULTILINE)


@pytest.mark.slow
def test_each_case_is_in_exactly_one_suite(run_pytest):
    suites = [passed(run_pytest, suite) for suite in ("short", "slow", "exhaustive")]
    assert [Counter(name for name, _ in cases) for cases in suites] == [
        {"test_plain": 1, "test_matrix": 2},
        {"test_slow": 1, "test_matrix": 3, "test_slow_matrix": 1},
        {"test_exhaustive": 1, "test_matrix": 75, "test_slow_matrix": 3},
    ]
    assert len(set().union(*suites)) == 87


@pytest.mark.slow
def test_matrix_sample_stays_the_same_when_the_test_is_renamed(run_pytest):
    before = passed(run_pytest, "short")
    after = passed(run_pytest, "short", SOURCE.replace("test_matrix", "test_renamed_matrix"))
    assert len(before) == 3
    assert [case for _, case in after] == [case for _, case in before]
