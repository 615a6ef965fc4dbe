"""Lists of objects that are too large to read at once."""

from urllib.parse import parse_qs, urlsplit

import orjson
import pytest
from runtime_helpers import FakeClock

from homelab_api.core import Pod
from homelab_autoscaler.runtime import Client, ClientConfig, IncompleteListError
from homelab_autoscaler.runtime.client.transport import Reply


class PodServer:
    """A transport that serves pages of pods with the given sizes. Each pod is named after its index."""

    def __init__(self, sizes):
        self.pods = [{"metadata": {"name": str(index)}, "junk": "x" * size} for index, size in enumerate(sizes)]
        self.requests = 0

    def request(self, method, target, *, max_body, **_):
        self.requests += 1
        query = parse_qs(urlsplit(target).query)
        start = int(query.get("continue", [0])[0])
        end = start + int(query["limit"][0])
        metadata = {"continue": str(end)} if end < len(self.pods) else {}
        body = orjson.dumps({"metadata": metadata, "items": self.pods[start:end]})
        rest = (chunk for chunk in [body[max_body:]]) if len(body) > max_body else None
        return Reply(200, {}, body[:max_body], rest)


def client_of(server):
    return Client(ClientConfig("https://unused.invalid"), FakeClock(), transport=server)


def read_part(client, *, resume):
    with pytest.raises(IncompleteListError) as incomplete:
        client.list_bounded(Pod, "spec.nodeName=n", resume=resume)
    return [int(pod.name) for pod in incomplete.value.items]


def test_huge_pods_are_read_in_parts_and_only_a_resuming_caller_advances():
    client = client_of(PodServer([1_000_000] * 12))
    assert read_part(client, resume=True) == list(range(8))
    assert read_part(client, resume=False) == list(range(8))
    assert read_part(client, resume=True) == list(range(8, 12))
    assert read_part(client, resume=True) == list(range(8))


def test_a_few_huge_pods_do_not_make_all_pages_small():
    server = PodServer([1_500_000] * 2 + [0] * 500)
    assert len(client_of(server).list_bounded(Pod, "spec.nodeName=n").items) == 502
    assert server.requests < 15
