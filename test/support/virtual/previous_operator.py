"""The previous release's controllers on virtual time, in one process with this release's."""

import functools
import importlib
import re
import shutil
import sys
from contextlib import suppress
from types import SimpleNamespace

import previous
from pydantic import ValidationError

_IMPORT = re.compile(r"^(\s*(?:from|import) )homelab_", re.MULTILINE)


def previous_operator(store, client, clock, settings, options, leadership, said):
    """A `program` for `Cluster.start`. It has the settings of its own release."""
    del settings
    driver, runtime, numbers = _modules()
    own = runtime.Client(runtime.ClientConfig(host="http://virtual"), clock, transport=client.transport)
    assembly = driver.assemble.AssemblyOptions(namespace=options.namespace)
    return driver.Operator(_Readable(store, driver.WATCHED), own, clock, numbers.Settings(), assembly, leadership, said)


class _Readable:
    """A store without what that release cannot read, which its informers pass over."""

    def __init__(self, store, kinds):
        self._store = store
        self._kinds = {f"{kind.resource.group}/{kind.resource.plural}": kind for kind in kinds}
        self._reads = functools.cache(self._can_read)

    @property
    def revision(self):
        return self._store.revision

    def collection(self, name):
        return SimpleNamespace(
            items=[one for one in self._store.collection(name).items() if self._reads(name, one)].copy
        )

    def _can_read(self, name, stored):
        with suppress(ValidationError):
            return self._kinds[name].from_json(stored.load()) is not None
        return False


@functools.cache
def _modules():
    """Two packages cannot have one name: a copy is imported in which nothing but the imports is changed."""
    root = previous.release().root
    renamed = root / "renamed"
    shutil.copytree(root / "homelab_autoscaler", renamed / "previous_autoscaler")
    shutil.copytree(root / "api/homelab_api", renamed / "previous_api")
    shutil.copy(root / "test/support/virtual/operator.py", renamed / "previous_driver.py")
    for file in renamed.rglob("*.py"):
        file.write_text(_IMPORT.sub(r"\1previous_", file.read_text(encoding="utf-8")), encoding="utf-8")
    sys.path.append(str(renamed))
    wanted = ("previous_driver", "previous_autoscaler.runtime", "previous_autoscaler.settings")
    return [importlib.import_module(name) for name in wanted]
