"""Builds the classic BPF program that keeps all other traffic in the kernel.

See https://docs.kernel.org/networking/filter.html. A load beyond the end of a frame drops that frame.
The program must stay short, because older kernels allow a socket only 20 KiB for its old and its new filter.
"""

import array
import socket
import struct
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.connections.watcher.frames import (
    FRAGMENT_MASK,
    MAGIC_SYNC,
    SYN,
    SYN_MASK,
    UDP_HEADER_SIZE,
    mac_bytes,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from ipaddress import IPv4Address

MAX_FRAME_SIZE: Final = 1514
_INSTRUCTION: Final = struct.Struct("=HBBI")
"""sock_filter: the operation, how many instructions to skip if a comparison is true and if it is false, and a value."""
_PROGRAM: Final = struct.Struct("@HP")
"""sock_fprog: the number of instructions, and a pointer to them."""
_SO_ATTACH_FILTER: Final = 26

_LOAD_BY_SIZE: Final = {4: 0x00, 2: 0x08, 1: 0x10}
_FROM_FRAME_START: Final = 0x20
_FROM_INDEX: Final = 0x40
_SET_INDEX_TO_IP_HEADER_SIZE: Final = 0xB1
_AND: Final = 0x54
_JUMP_IF_EQUAL: Final = 0x15
_RETURN: Final = 0x06

_DESTINATION_MAC: Final = 0
_SOURCE_MAC: Final = 6
_ETHER_TYPE: Final = 12
_IP_HEADER: Final = 14
_IP_FRAGMENT: Final = 20
_IP_PROTOCOL: Final = 23
_ARP_SENDER_IP: Final = 28
_ARP_TARGET_IP: Final = 38
_TCP_PORT: Final = 2
_TCP_FLAGS: Final = 13


class _Match(NamedTuple):
    """Requires one of the values in `size` bytes, at an offset from the frame's start or the IP header's end."""

    offset: int
    size: int
    values: Sequence[int]
    mask: int = 0
    after_ip_header: bool = False


def build_filter(address: IPv4Address, placeholder: str, ports: Sequence[int], sources: Iterable[str]) -> bytes:
    """Return a program that accepts ARP about the address, SYNs and magic packets for it, and frames of `sources`."""
    is_arp = _Match(_ETHER_TYPE, 2, [socket.ETHERTYPE_ARP])
    is_for_us = [
        *_has_mac(_DESTINATION_MAC, placeholder),
        _Match(_ETHER_TYPE, 2, [socket.ETHERTYPE_IP]),
        _Match(_IP_FRAGMENT, 2, [0], FRAGMENT_MASK),
    ]
    is_syn = [
        _Match(_IP_PROTOCOL, 1, [socket.IPPROTO_TCP]),
        _Match(_TCP_FLAGS, 1, [SYN], SYN_MASK, after_ip_header=True),
        _Match(_TCP_PORT, 2, ports, after_ip_header=True),
    ]
    is_magic = [
        _Match(_IP_PROTOCOL, 1, [socket.IPPROTO_UDP]),
        _Match(UDP_HEADER_SIZE, 4, [int.from_bytes(MAGIC_SYNC[:4])], after_ip_header=True),
    ]
    alternatives = [
        *(_has_mac(_SOURCE_MAC, source) for source in sources),
        *([is_arp, _Match(offset, 4, [int(address)])] for offset in (_ARP_SENDER_IP, _ARP_TARGET_IP)),
        [*is_for_us, *is_syn],
        [*is_for_us, *is_magic],
    ]
    return b"".join(map(_accept_if, alternatives)) + _INSTRUCTION.pack(_RETURN, 0, 0, 0)


def attach_filter(receiver: socket.socket, program: bytes) -> None:
    """Replace the socket's filter. Raises OSError."""
    code = array.array("B", program)
    pointer = _PROGRAM.pack(len(code) // _INSTRUCTION.size, code.buffer_info()[0])
    receiver.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, pointer)


def _has_mac(offset: int, mac: str) -> list[_Match]:
    raw = mac_bytes(mac)
    return [_Match(offset, 4, [int.from_bytes(raw[:4])]), _Match(offset + 4, 2, [int.from_bytes(raw[4:])])]


def _accept_if(matches: Sequence[_Match]) -> bytes:
    """Return instructions that accept the frame if everything matches, and otherwise continue after their end."""
    code = _INSTRUCTION.pack(_RETURN, 0, 0, MAX_FRAME_SIZE)
    for match in reversed(matches):
        code = _load(match) + _compare(match.values, len(code) // _INSTRUCTION.size) + code
    return code


def _compare(values: Sequence[int], skipped: int) -> bytes:
    """Return instructions that skip so many of the following ones, unless the loaded value is one of `values`."""
    *others, last = values
    jumps = (_INSTRUCTION.pack(_JUMP_IF_EQUAL, len(others) - index, 0, value) for index, value in enumerate(others))
    return b"".join(jumps) + _INSTRUCTION.pack(_JUMP_IF_EQUAL, 0, skipped, last)


def _load(match: _Match) -> bytes:
    size = _LOAD_BY_SIZE[match.size]
    if match.after_ip_header:
        code = _INSTRUCTION.pack(_SET_INDEX_TO_IP_HEADER_SIZE, 0, 0, _IP_HEADER)
        code += _INSTRUCTION.pack(size | _FROM_INDEX, 0, 0, _IP_HEADER + match.offset)
    else:
        code = _INSTRUCTION.pack(size | _FROM_FRAME_START, 0, 0, match.offset)
    return code + _INSTRUCTION.pack(_AND, 0, 0, match.mask) if match.mask else code
