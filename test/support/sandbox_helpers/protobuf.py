"""A minimal encoder for request bodies in the Kubernetes protobuf format."""


def varint_field(field, value):
    """Encode a boolean or an integer below 128."""
    return bytes([field << 3, value])


def bytes_field(field, value):
    """Encode a length-delimited field: bytes, a string or a nested message."""
    return bytes([field << 3 | 2]) + _varint(len(value)) + value


def _varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + _varint(value >> 7)


def envelope(api_version, kind, raw):
    """Wrap an encoded object in the `k8s` envelope that Go clients send."""
    return b"k8s\x00" + bytes_field(1, bytes_field(1, api_version) + bytes_field(2, kind)) + bytes_field(2, raw)
