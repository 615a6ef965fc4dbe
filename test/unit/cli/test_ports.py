import socket

import pytest

from homelab_autoscaler.cli.errors import CommandError, CommandExitCode, UsageError
from homelab_autoscaler.cli.ports import check_free, split_address
from kube_sandbox.net import free_port


def test_address_in_use_error_names_the_flag():
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"

        with pytest.raises(CommandError, match=rf"--health-address: {address} is already in use") as error:
            check_free("--health-address", address)

    assert error.value.code is CommandExitCode.FAILED


def test_check_leaves_a_free_address_free():
    address = f"127.0.0.1:{free_port()}"

    check_free("--health-address", address)
    check_free("--health-address", address)


@pytest.mark.parametrize("text", ["8080", "localhost", "host:port", "::1:8080", "127.0.0.1:99999", "127.0.0.1:"])
def test_malformed_address_is_rejected_with_expected_format(text):
    with pytest.raises(UsageError, match="use host:port or :port"):
        split_address("--x", text)


def test_non_local_address_is_rejected():
    with pytest.raises(UsageError, match="cannot listen"):
        check_free("--x", "192.0.2.1:8080")  # Reserved for documentation (RFC 5737), so no interface has it.
