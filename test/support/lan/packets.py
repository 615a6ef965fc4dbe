"""Builds Ethernet frames without the watcher's own code."""

import socket
import struct
from ipaddress import IPv4Address

BROADCAST = "ff:ff:ff:ff:ff:ff"
NO_ADDRESS = str(IPv4Address(0))
FIN, SYN, RST, ACK, ECN = 0x01, 0x02, 0x04, 0x10, 0xC0


def raw_mac(mac):
    return bytes.fromhex(mac.replace(":", ""))


def checksum(data):
    total = sum(word for (word,) in struct.iter_unpack("!H", data + bytes(len(data) % 2)))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return (total ^ 0xFFFF).to_bytes(2)


def ethernet(source, destination=BROADCAST, payload=bytes(46), ether_type=0x88B5):
    """The default type is reserved for experiments."""
    return raw_mac(destination) + raw_mac(source) + ether_type.to_bytes(2) + payload


def arp(mac, sender, target, *, is_reply=False):
    body = struct.pack("!HHBBH", 1, socket.ETHERTYPE_IP, 6, 4, 2 if is_reply else 1)
    body += raw_mac(mac) + IPv4Address(sender).packed + bytes(6) + IPv4Address(target).packed
    return ethernet(mac, BROADCAST, body, socket.ETHERTYPE_ARP)


def ip(source, destination, protocol, payload, *, dscp=0, fragment=0, options=b""):
    size = 20 + len(options)
    start = struct.pack("!BBHHHBB", 0x40 + size // 4, dscp << 2, size + len(payload), 1, fragment, 64, protocol)
    end = IPv4Address(source).packed + IPv4Address(destination).packed + options
    return start + checksum(start + end) + end + payload


def tcp(source, destination, port, *, flags=SYN, client_port=40000, data=b"", **header):
    """Return an IP packet."""
    start, end = struct.pack("!HHIIBBH", client_port, port, 1, 0, 0x50, flags, 1024), bytes(2) + data
    addresses = IPv4Address(source).packed + IPv4Address(destination).packed
    total = checksum(addresses + struct.pack("!HH", socket.IPPROTO_TCP, 20 + len(data)) + start + end)
    return ip(source, destination, socket.IPPROTO_TCP, start + total + end, **header)


def udp(source, destination, data, **header):
    """Return an IP packet."""
    return ip(source, destination, socket.IPPROTO_UDP, struct.pack("!4H", 9, 9, 8 + len(data), 0) + data, **header)


def ip_frame(source_mac, destination_mac, packet):
    return ethernet(source_mac, destination_mac, packet, socket.ETHERTYPE_IP)
