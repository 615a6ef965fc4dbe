"""In-memory storage that takes the place of etcd. Start reading at `store.py`.

Objects are stored as JSON bytes under one global revision. A bounded change log serves watches and older revisions.
"""

from kube_sandbox.apiserver.store.objects import Change, Key, StoredObject
from kube_sandbox.apiserver.store.store import Collection, ExpiredRevisionError, Store
from kube_sandbox.apiserver.store.watchers import Watcher

__all__ = ["Change", "Collection", "ExpiredRevisionError", "Key", "Store", "StoredObject", "Watcher"]
