"""Parses and builds the Ethernet frames of the watcher. See RFC 826 (ARP), RFC 791 (IPv4) and RFC 9293 (TCP).

A MAC address is a string in lower case with colons.
"""

import socket
import struct
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import Final

BROADCAST: Final = "ff:ff:ff:ff:ff:ff"
NO_MAC: Final = "00:00:00:00:00:00"
MAGIC_SYNC: Final = b"\xff" * 6
"""A magic packet begins with this, and then repeats a MAC address sixteen times."""
SYN: Final = 0x02
SYN_MASK: Final = 0x17
"""The TCP flags FIN, SYN, RST and ACK."""
FRAGMENT_MASK: Final = 0x3FFF

_ETHERNET: Final = struct.Struct("!6s6sH")
"""Destination, source and EtherType."""
_ARP: Final = struct.Struct("!6sH6s4s6s4s")
"""Address formats, operation, and the MAC and IP address of the sender and of the target."""
_ARP_FORMATS: Final = struct.pack("!HHBB", 1, socket.ETHERTYPE_IP, 6, 4)
_ARP_REQUEST, _ARP_REPLY = 1, 2
_IP: Final = struct.Struct("!BBHxxHxBxx4s4s")
"""Version and header length, DSCP and ECN, total length, fragment, protocol, source and destination."""
_TCP: Final = struct.Struct("!HH8xBB6x")
"""Source port, destination port, header length and flags."""
_TCP_CHECKSUM: Final = slice(16, 18)
_UDP_CHECKSUM: Final = slice(6, 8)
UDP_HEADER_SIZE: Final = 8
_MIN_FRAME_SIZE: Final = 60


@dataclass(frozen=True, slots=True)
class Frame:
    """Any Ethernet frame, with the MAC addresses in its header."""

    source: str
    destination: str


@dataclass(frozen=True, slots=True)
class Arp(Frame):
    """An ARP request or reply."""

    is_reply: bool
    sender_mac: str
    sender_ip: IPv4Address
    target_mac: str
    target_ip: IPv4Address

    @property
    def is_question(self) -> bool:
        """Whether this is an ordinary request, and neither a probe nor an announcement of RFC 5227."""
        return not (self.is_reply or self.sender_ip.is_unspecified or self.sender_ip == self.target_ip)


@dataclass(frozen=True, slots=True)
class Syn(Frame):
    """The first segment of a TCP connection. `packet` is its whole IP packet."""

    client: IPv4Address
    client_port: int
    address: IPv4Address
    port: int
    dscp: int = 0
    packet: bytes = b""


@dataclass(frozen=True, slots=True)
class MagicPacket(Frame):
    """A UDP datagram for Wake-on-LAN. `packet` is its whole IP packet."""

    address: IPv4Address
    wakes_mac: str
    packet: bytes = b""


def mac_bytes(mac: str) -> bytes:
    """Return the six bytes of a MAC address."""
    return bytes.fromhex(mac.replace(":", ""))


def parse(data: bytes) -> Frame | None:
    """Return the frame, or None if it is truncated or malformed. Other protocols give a plain `Frame`."""
    try:
        destination, source, ether_type = _ETHERNET.unpack_from(data)
        frame, payload = Frame(_unicast_mac(source), destination.hex(":")), data[_ETHERNET.size :]
        if ether_type == socket.ETHERTYPE_ARP:
            return _parse_arp(frame, payload)
        return _parse_ip(frame, payload) if ether_type == socket.ETHERTYPE_IP else frame
    except struct.error, ValueError:
        return None


def _unicast_mac(raw: bytes) -> str:
    if raw[0] & 1 or not any(raw):
        raise ValueError("not the address of one device")
    return raw.hex(":")


def _parse_arp(frame: Frame, payload: bytes) -> Arp:
    formats, operation, sender_mac, sender_ip, target_mac, target_ip = _ARP.unpack_from(payload)
    if formats != _ARP_FORMATS or operation not in {_ARP_REQUEST, _ARP_REPLY}:
        raise ValueError("not ARP for IPv4 over Ethernet")
    return Arp(
        frame.source,
        frame.destination,
        is_reply=operation == _ARP_REPLY,
        sender_mac=_unicast_mac(sender_mac),
        sender_ip=IPv4Address(sender_ip),
        target_mac=target_mac.hex(":"),
        target_ip=IPv4Address(target_ip),
    )


def _parse_ip(frame: Frame, payload: bytes) -> Frame:
    version, service, length, fragment, protocol, source, destination = _IP.unpack_from(payload)
    header_size = _ip_header_size(payload)
    if version >> 4 != 4 or not _IP.size <= header_size <= length <= len(payload) or _checksum(payload[:header_size]):
        raise ValueError("an invalid IPv4 header")
    if fragment & FRAGMENT_MASK:
        return frame
    packet, address = payload[:length], IPv4Address(destination)
    if protocol == socket.IPPROTO_UDP:
        mac = _magic_mac(packet[header_size + UDP_HEADER_SIZE :])
        return MagicPacket(frame.source, frame.destination, address, mac, packet) if mac else frame
    if protocol != socket.IPPROTO_TCP:
        return frame
    # The TCP checksum is not verified, because the node's own packets get theirs later, from the network card.
    client_port, port, offset, flags = _TCP.unpack_from(packet, header_size)
    if not _TCP.size <= (offset >> 4) * 4 <= length - header_size:
        raise ValueError("an invalid TCP header")
    if flags & SYN_MASK != SYN:
        return frame
    return Syn(frame.source, frame.destination, IPv4Address(source), client_port, address, port, service >> 2, packet)


def _magic_mac(datagram: bytes) -> str:
    mac = datagram[6:12]
    return mac.hex(":") if len(mac) == 6 and datagram.startswith(MAGIC_SYNC + mac * 16) else ""


def build(frame: Arp | Syn | MagicPacket) -> bytes:
    """Return the bytes to send."""
    if isinstance(frame, Arp):
        sender, target = (mac_bytes(mac) for mac in (frame.sender_mac, frame.target_mac))
        operation = _ARP_REPLY if frame.is_reply else _ARP_REQUEST
        payload = _ARP.pack(_ARP_FORMATS, operation, sender, frame.sender_ip.packed, target, frame.target_ip.packed)
    else:
        payload = _with_final_checksum(frame)
    ether_type = socket.ETHERTYPE_ARP if isinstance(frame, Arp) else socket.ETHERTYPE_IP
    header = _ETHERNET.pack(mac_bytes(frame.destination), mac_bytes(frame.source), ether_type)
    return (header + payload).ljust(_MIN_FRAME_SIZE, b"\0")


def _with_final_checksum(frame: Syn | MagicPacket) -> bytes:
    """Return the IP packet. If it comes from the node or a virtual machine, its checksum was still incomplete."""
    header_size = _ip_header_size(frame.packet)
    segment = bytearray(frame.packet[header_size:])
    if isinstance(frame, MagicPacket):
        segment[_UDP_CHECKSUM] = bytes(2)  # Zero means that there is no checksum.
    else:
        segment[_TCP_CHECKSUM] = bytes(2)
        pseudo_header = (
            frame.client.packed + frame.address.packed + struct.pack("!HH", socket.IPPROTO_TCP, len(segment))
        )
        segment[_TCP_CHECKSUM] = _checksum(pseudo_header + segment).to_bytes(2)
    return frame.packet[:header_size] + segment


def _ip_header_size(packet: bytes) -> int:
    return (packet[0] & 0x0F) * 4


def _checksum(data: bytes) -> int:
    """Return the checksum of RFC 1071. It is zero for data that includes its correct checksum."""
    return -int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF
