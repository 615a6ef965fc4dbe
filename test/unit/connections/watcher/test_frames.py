"""The parser and the builder agree with an independent builder, and the kernel's filter agrees with the parser."""

import random
import socket
from contextlib import suppress
from ipaddress import IPv4Address

import pytest
from lan import packets

from homelab_autoscaler.connections.watcher.frames import Arp, MagicPacket, Syn, build, parse
from homelab_autoscaler.connections.watcher.packet_filter import attach_filter, build_filter
from homelab_autoscaler.power.drivers.wake_on_lan import magic_packet

ADDRESS, PLACEHOLDER, MACHINE = IPv4Address("192.168.1.51"), "06:48:41:01:02:03", "52:54:00:00:00:51"
PORTS = (22, 445)
ADDRESSES = (str(ADDRESS), "192.168.1.20", packets.NO_ADDRESS)
MACS = (PLACEHOLDER, MACHINE, "52:54:00:00:00:20", "06:48:41:01:02:04")
CASES = 1000


def random_frame(chance):
    """Return a valid frame, and the fields that the parser must find. There are none for other protocols."""
    pick = chance.choice
    mac, destination = pick(MACS), pick((PLACEHOLDER, *MACS))
    sender, target = pick(ADDRESSES), pick(ADDRESSES)
    header = {"dscp": chance.randrange(64), "options": b"\1" * 4 * pick((0, 0, 1, 10))}
    header["fragment"] = pick((0, 0, 0x4000, 0x4000, 0x2000, 1))
    is_whole = header["fragment"] in {0, 0x4000}
    match pick(("arp", "tcp", "tcp", "udp")):
        case "arp":
            is_reply = pick((True, False))
            fields = {"sender_mac": mac, "sender_ip": sender, "target_ip": target, "is_reply": is_reply}
            return packets.arp(mac, sender, target, is_reply=is_reply), fields
        case "tcp":
            port, flags = pick((*PORTS, 80)), pick((packets.SYN, chance.randrange(256)))
            packet = packets.tcp(sender, target, port, flags=flags, data=chance.randbytes(pick((0, 1, 40))), **header)
            is_syn = flags & (packets.SYN | packets.ACK | packets.RST | packets.FIN) == packets.SYN
            fields = {"client": sender, "address": target, "port": port, "dscp": header["dscp"]} if is_syn else {}
        case _:
            data = pick((magic_packet(MACHINE), magic_packet(MACHINE, MACHINE), chance.randbytes(102), b""))
            packet = packets.udp(sender, target, data, **header)
            fields = {"address": target, "wakes_mac": MACHINE} if data.startswith(magic_packet(MACHINE)) else {}
    return packets.ip_frame(mac, destination, packet), fields if is_whole else {}


def damage(chance, data):
    damaged = bytearray(data[: chance.choice((len(data), chance.randrange(1, len(data))))])
    for _ in range(chance.randrange(3)):
        damaged[chance.randrange(min(len(damaged), 60))] ^= 1 << chance.randrange(8)
    return bytes(damaged)


def test_valid_frame_is_parsed_and_built_again_despite_padding():
    chance = random.Random(1)
    for _ in range(CASES):
        data, fields = random_frame(chance)
        frame = parse(data + chance.randbytes(chance.randrange(20)))
        assert isinstance(frame, Arp | Syn | MagicPacket) == bool(fields), data.hex()
        assert {key: str(getattr(frame, key)) for key in fields} == {key: str(value) for key, value in fields.items()}
        assert not fields or build(frame) == data.ljust(60, b"\0")


def test_unfinished_checksum_of_a_local_syn_is_completed():
    data = packets.ip_frame(MACHINE, PLACEHOLDER, packets.tcp("192.168.1.2", ADDRESS, 445, data=b"odd size!"))
    assert build(parse(data[:50] + b"\x12\x34" + data[52:])) == data


def test_truncated_frame_is_dropped():
    chance = random.Random(2)
    for data, _ in (random_frame(chance) for _ in range(50)):
        assert {parse(data[:size]) for size in range(len(data))} == {None}


def matters(frame, sources):
    if isinstance(frame, Arp) and ADDRESS in {frame.sender_ip, frame.target_ip}:
        return True
    is_for_machine = isinstance(frame, MagicPacket) or (isinstance(frame, Syn) and frame.port in PORTS)
    return frame.source in sources or (is_for_machine and frame.destination == PLACEHOLDER)


@pytest.mark.parametrize("sources", [(), (MACHINE,)])
def test_kernel_passes_exactly_the_frames_that_matter(sources):
    """A Unix socket runs the same filter as a packet socket, and needs no privileges."""
    chance, outcomes = random.Random(3), set()
    sender, receiver = socket.socketpair(type=socket.SOCK_DGRAM)

    def passes(data):
        sender.send(data)
        with suppress(BlockingIOError):
            return receiver.recv(2048, socket.MSG_DONTWAIT) == data
        return False

    with sender, receiver:
        attach_filter(receiver, build_filter(ADDRESS, PLACEHOLDER, PORTS, sources))
        for data, _ in (random_frame(chance) for _ in range(CASES)):
            frame = parse(data)
            assert passes(data) == matters(frame, sources), data.hex()
            outcomes.add((type(frame), matters(frame, sources)))
            damaged = damage(chance, data)
            if (frame := parse(damaged)) and matters(frame, sources):
                assert passes(damaged), damaged.hex()
    assert outcomes >= {(kind, result) for kind in (Arp, Syn, MagicPacket) for result in (True, False)}


def test_each_port_adds_one_instruction_to_the_filter():
    """With a copy of the SYN rule for each port, a kernel whose `optmem_max` is 20 KiB would reject the filter."""
    short, long = (len(build_filter(ADDRESS, PLACEHOLDER, range(1, 1 + count), MACS[:2])) for count in (1, 16))
    assert long - short == 15 * 8
