"""Tests for the notations of MAC addresses."""

import pytest

from homelab_autoscaler.util.mac_addresses import normalize_mac


@pytest.mark.parametrize(
    "text",
    [
        "AA-BB-CC-DD-EE-0F",
        "aabb.ccdd.ee0f",
        "aabb-ccdd-ee0f",
        "aabbcc-ddee0f",
        "AABBCCDDEE0F",
        "aa:bb:cc:dd:ee:f",
        " aa bb cc dd ee 0f\N{NO-BREAK SPACE}",
    ],
)
def test_each_notation_gives_the_same_address(text):
    assert normalize_mac(text) == "aa:bb:cc:dd:ee:0f"


@pytest.mark.parametrize(
    "text", ["", "aa:bb:cc:dd:ee", "aa:bb:cc:dd:ee:", "aab.bccd.dee0f", "aabb.ccdd.eefg", "192.168.100.200"]
)
def test_other_text_is_not_an_address(text):
    assert normalize_mac(text) is None
