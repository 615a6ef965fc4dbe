"""Builds the stored history of a machine, for tests of the views, the CLI and the web UI."""

from datetime import timedelta

from homelab_api.v2alpha1 import NodeHistory
from homelab_api.v2alpha1.history import MAX_BOOTS, RETENTION, BootRow, Ending, EnergyMonth, History, Stretch
from homelab_autoscaler.runtime import Client
from homelab_autoscaler.runtime.client.request import collection_path

KWH = 3_600_000
TV = "a connection (tv.lan at 192.168.1.20, port 445)"
BACKUP = "pod backup/restic-29012345-x7k2p"


def boot(start, woken_by, *stretches, ending=Ending.NOT_REQUESTED):
    """Return a boot. Each stretch is its length in minutes, followed by its causes. Without `ending`, it still runs."""
    stored, end = [], start
    for minutes, *causes in stretches:
        stored.append(Stretch(start=end, causes=causes))
        end += timedelta(minutes=minutes)
    return BootRow(start=start, until=end if ending else None, woken_by=woken_by, stretches=stored, ending=ending)


def month(name, kwh, saved_kwh, price=None, currency="EUR"):
    """Return the entry of a month in which the machine was on for 100 hours."""
    amounts = {}
    if price is not None:
        micros = round(price * 1e6)
        amounts = {"currency": currency, "cost_micros": kwh * micros, "saved_cost_micros": saved_kwh * micros}
    return EnergyMonth(month=name, on_seconds=100 * 3600, joules=kwh * KWH, saved_joules=saved_kwh * KWH, **amounts)


def months_ago(now, count):
    """Return the name of an earlier month, like 2026-03."""
    year, index = divmod(now.year * 12 + now.month - 1 - count, 12)
    return f"{year}-{index + 1:02}"


def full_history(now, pool="rack"):
    """Return a history with the most boots and months that the operator keeps."""
    since = now.replace(microsecond=0) - RETENTION + timedelta(hours=1)
    boots = [
        boot(since + index * timedelta(minutes=50), TV, (5, TV), (10, f"pod media/scan-{index}"), (10,))
        for index in range(MAX_BOOTS)
    ]
    months = [month(months_ago(now, count), 10, 20 + count, 0.3) for count in range(24, 0, -1)]
    return History(since=since, boots=boots, months=months, pool=pool)


def store_history(plane, name, history, namespace="homelab", **metadata):
    """Create a machine's NodeHistory, and return its path."""
    collection = collection_path(NodeHistory.resource, namespace)
    plane.client.create(collection, NodeHistory(metadata={"name": name, **metadata}, spec=history).to_json())
    return f"{collection}/{name}"


def observe_requests(monkeypatch, *kinds):
    """Return a list that receives the verb, kind and name of each request that a new client sends for these kinds."""
    requests, create = [], Client.__init__

    def record(request, _body):
        if request.kind in kinds:
            requests.append((request.verb, request.kind, request.name))

    def create_observed(client, *arguments, **options):
        create(client, *arguments, **options)
        client.before_request(record)

    monkeypatch.setattr(Client, "__init__", create_observed)
    return requests
