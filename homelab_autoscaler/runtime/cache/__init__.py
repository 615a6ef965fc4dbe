"""The informer cache: a local, indexed copy of objects from the API server.

A `Reflector` reads a `ListWatch` and feeds an `Informer`. The informer updates a `Store` and notifies its event
handlers. Reconcilers read the store through a `Lister`. Start with `Cache`, which holds all informers.
"""

from homelab_autoscaler.runtime.cache.backoff import Backoff, BackoffOptions
from homelab_autoscaler.runtime.cache.cache import Cache
from homelab_autoscaler.runtime.cache.dynamic import DynamicWatch
from homelab_autoscaler.runtime.cache.indexers import Indexer
from homelab_autoscaler.runtime.cache.informer import Informer
from homelab_autoscaler.runtime.cache.listwatch import ApiListWatch, ListPage, ListWatch, Watch, WatchEvent
from homelab_autoscaler.runtime.cache.reflector import Reflector, ReflectorOptions, Sink
from homelab_autoscaler.runtime.cache.registration import Handler, Registration
from homelab_autoscaler.runtime.cache.store import (
    CacheNotStartedError,
    Lister,
    Store,
    Transform,
    object_key,
)

__all__ = [
    "ApiListWatch",
    "Backoff",
    "BackoffOptions",
    "Cache",
    "CacheNotStartedError",
    "DynamicWatch",
    "Handler",
    "Indexer",
    "Informer",
    "ListPage",
    "ListWatch",
    "Lister",
    "Reflector",
    "ReflectorOptions",
    "Registration",
    "Sink",
    "Store",
    "Transform",
    "Watch",
    "WatchEvent",
    "object_key",
]
