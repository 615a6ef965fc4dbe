"""A minimal encoder for protobuf messages."""


def bytes_field(field, value):
    """Encode a length-delimited field: bytes, a string or a nested message."""
    return bytes([field << 3 | 2]) + _varint(len(value)) + value


def _varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + _varint(value >> 7)
