"""Bodies in Kubernetes' protobuf, put together by hand."""


def number(field, value):
    """A small integer or a truth value."""
    return bytes([field << 3, value])


def data(field, value):
    """Bytes, a text or another message."""
    return bytes([field << 3 | 2]) + _varint(len(value)) + value


def _varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + _varint(value >> 7)


def envelope(api_version, kind, raw):
    """A body as Go clients send it."""
    return b"k8s\x00" + data(1, data(1, api_version) + data(2, kind)) + data(2, raw)
