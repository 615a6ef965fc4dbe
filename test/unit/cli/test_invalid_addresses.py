"""Commands reject an address that can never work before they use it."""

import pytest

from homelab_autoscaler.cli.commands.power import hostkey
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.answers import convert


@pytest.mark.parametrize(
    ("driver", "field", "invalid", "valid"),
    [("redfish", "address", "fd00::21", "[fd00::21]:8443"), ("talos", "endpoints", "a,10.0.0.1:50000", "a,fd00::1")],
)
def test_init_rejects_an_invalid_address(driver, field, invalid, valid):
    assert convert(driver, field, valid)
    with pytest.raises(UsageError, match=f"{driver}.{field}.* is invalid"):
        convert(driver, field, invalid)


def test_hostkey_rejects_an_address_with_a_port():
    with pytest.raises(UsageError, match="without brackets or port"):
        hostkey("127.0.0.1:22")
