import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_autoscaler.claim import names

UID = "3f0c9a52-7c1e-4b7e-9a55-2d1c4e6f8a90"


def test_claim_name_is_slot_name_plus_eight_hex_digits():
    name = names.claim_name("worker-01", UID, "")
    assert name.startswith("worker-01-")
    assert len(name) == len("worker-01-") + 8
    assert int(name[-8:], 16) >= 0


def test_claim_name_depends_only_on_slot_and_last_claim():
    first = names.claim_name("worker-01", UID, "a")
    assert names.claim_name("worker-01", UID, "a") == first
    assert names.claim_name("worker-01", UID, "b") != first
    assert names.claim_name("worker-01", "another-uid", "a") != first


def test_name_is_shortened_only_above_limit():
    assert names.truncate_name("worker-01", UID, 63) == "worker-01"
    assert names.truncate_name("x" * 63, UID, 63) == "x" * 63
    assert names.truncate_name("x" * 64, UID, 63) == "x" * 54 + "-3f0c9a52"


def test_shortened_name_has_no_consecutive_separators():
    assert names.truncate_name("a" * 50 + "." * 20, UID, 63) == "a" * 50 + "-3f0c9a52"


def test_shortened_name_has_eight_digit_suffix_for_non_uuid():
    assert len(names.truncate_name("x" * 80, "zz", 63).rsplit("-", 1)[1]) == 8


@given(st.text("abcdefghij-.", min_size=1, max_size=120), st.sampled_from(["startup", "shutdown-12345", "reclaim"]))
def test_job_name_always_fits_in_label(base, suffix):
    base = "a" + base
    assert len(names.job_name(base, suffix, UID)) <= names.JOB_NAME_LIMIT
    assert names.job_name(base, suffix, UID).endswith(f"-{suffix}")


@pytest.mark.parametrize(
    "text", ["", "k3s://worker-01", "homelab://", "homelab://a/b", "homelab://a/b/c/d", "homelab:///b/c"]
)
def test_invalid_placeholder_id_parses_as_none(text):
    assert names.parse_claim_provider_id(text) is None


def test_placeholder_id_round_trips(make_claim, make_slot):
    claim = make_claim(make_slot("w1"), uid="u-1")
    text = names.claim_provider_id(claim)
    assert text == "homelab://pool/w1/u-1"
    assert names.parse_claim_provider_id(text) == names.ClaimProviderId("pool", "w1", "u-1")


def test_job_name_is_shortened_only_above_63_characters():
    assert names.job_name("x" * 55, "startup", UID) == "x" * 55 + "-startup"
    assert names.job_name("x" * 56, "startup", UID) == "x" * 46 + "-3f0c9a52-startup"


def test_slot_labels_fit_in_63_characters_and_omit_a_missing_pool(make_slot):
    assert list(names.slot_labels(make_slot("x" * 64, uid=UID)).values()) == ["lab", "x" * 54 + "-3f0c9a52"]
    assert list(names.slot_labels(make_slot("w1", group=None)).values()) == ["w1"]
