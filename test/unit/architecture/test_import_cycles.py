"""No package has an import cycle."""

from graphlib import CycleError, TopologicalSorter

import grimp
import pytest

PACKAGES = ("homelab_simulation", "homelab_autoscaler", "kube_sandbox", "homelab_api")


def test_no_import_cycles():
    # Type-only imports count too, because a reader has to follow them like any other import.
    graph = grimp.build_graph(*PACKAGES, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert {module.partition(".")[0] for module in imports} == set(PACKAGES)
    try:
        TopologicalSorter(imports).prepare()
    except CycleError as error:
        pytest.fail(" is imported by ".join(error.args[1]))
