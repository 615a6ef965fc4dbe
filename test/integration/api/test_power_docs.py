"""Tests that the examples in docs/guides/power are valid and tested."""

import re

import pytest
import yaml
from doc_snippets import DOCS, code_blocks
from driver_pages import PageCommand, PageSlot, PageYaml, complete_example, shell_commands, yaml_documents

from homelab_api.driver_catalog import DRIVERS
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.power.drivers import driver_class
from homelab_autoscaler.power.request import PowerAction

PAGES = sorted((DOCS / "guides" / "power").glob("*.md"))
GENERAL_PAGES = {"index.md", "pod-networks.md", "test.md"}
DRIVER_PAGES = [page.name for page in PAGES if page.name not in GENERAL_PAGES]
NOT_RUN = {"proxmox.md": {"pveum"}}
"""Programs that exist only on a vendor's machine, so the tests cannot run them."""
COUNTERPARTS = ("Real server", "Third-party simulator", "Recorded responses", "Our own stand-in", "Nothing")
BLOCKS = [
    pytest.param(page.name, complete_example(text), id=f"{page.stem}-{number}")
    for page in PAGES
    for number, text in enumerate(code_blocks(page, "yaml"))
]


@pytest.mark.parametrize(("page", "manifests"), BLOCKS)
def test_documented_slot_is_accepted_and_its_secrets_are_shown(api, collection_path, page, manifests):
    slots = [one for one in manifests if one.get("kind") == "Node"]
    secrets = {one["metadata"]["name"]: one["stringData"] for one in manifests if one.get("kind") == "Secret"}
    referenced_secrets = set()
    for slot in slots:
        created = api.create(collection_path(Node), slot, dryRun="All", fieldValidation="Strict")
        power = Node.from_json(created).spec.power
        for action in PowerAction if power else ():  # A slot with custom pods has no drivers.
            for step in driver_steps(power, action):
                if step.driver in DRIVERS:
                    driver_class(step.driver).model.model_validate(step.settings)
                referenced_secrets |= {name for _, name in step.secrets()}
    created_by_commands = set(re.findall(r"create secret generic (\S+)", "".join(shell_commands(page))))
    assert secrets.keys() | created_by_commands >= referenced_secrets >= secrets.keys()


def test_general_pages_have_only_commands_that_a_test_runs():
    programs = {(page, command.split()[0]) for page in GENERAL_PAGES for command in shell_commands(page)}
    tests = "".join(path.read_text("utf-8") for path in (DOCS.parent / "test").rglob("test_*.py"))
    assert programs <= set(re.findall(r'commands\("guides/power/(\S+)", "(\S+)"\)', tests))


def test_documented_group_is_accepted(api, collection_path):
    (group,) = map(yaml.safe_load, code_blocks("concepts/index.md", "yaml"))
    del group["metadata"]["namespace"]
    created = api.create(collection_path(Group), group, dryRun="All", fieldValidation="Strict")
    assert Group.from_json(created).spec.adopt_running_machines


@pytest.fixture(scope="module")
def examples_in_tests():
    """Every `PageSlot`, `PageCommand` and `PageYaml` that a test file creates."""
    classes = {kind.__name__: kind for kind in (PageSlot, PageCommand, PageYaml)}
    call = re.compile(rf'\b({"|".join(classes)})\(\s*"([^"]+)",\s*(["\'])(.+?)\3,?\s*\)')
    tests = "".join(path.read_text("utf-8") for path in (DOCS.parent / "test").rglob("test_*.py"))
    return [classes[name](page, key) for name, page, _, key in call.findall(tests)]


@pytest.mark.exhaustive
@pytest.mark.parametrize("page", DRIVER_PAGES)
def test_every_example_on_a_driver_page_is_run_by_a_test(examples_in_tests, page):
    examples = [example for example in examples_in_tests if example.page == page]
    commands = [example.text for example in examples if isinstance(example, PageCommand)]
    documents = [example.manifest for example in examples if isinstance(example, PageSlot)]
    documents += [example.body for example in examples if isinstance(example, PageYaml)]
    programs = {command.split()[0] for command in shell_commands(page) if command not in commands}
    assert programs == NOT_RUN.get(page, set()), "run each command with PageCommand"
    for program in programs:
        assert f"`{program}` commands have not been tested" in (DOCS / "guides" / "power" / page).read_text("utf-8")
    not_run = [body for body in yaml_documents(page) if body not in documents and body.get("kind") != "Secret"]
    assert [body.get("metadata", body) for body in not_run] == [], "run each document with PageSlot or PageYaml"


def test_every_driver_has_a_docs_page():
    # For example, the page of the driver wakeOnLan is wake-on-lan.md.
    assert {re.sub("([A-Z])", r"-\1", name).lower() + ".md" for name in DRIVERS} <= set(DRIVER_PAGES)


@pytest.mark.parametrize("page", DRIVER_PAGES)
def test_driver_page_ends_with_what_it_was_tested_with(page):
    heading, *lines = (DOCS / "guides" / "power" / page).read_text("utf-8").rpartition("\n## ")[2].splitlines()
    assert heading == "Tested with"
    header, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines if line[:1] == "|")
    assert header == ["Device or server", "Version", "Tested against"]
    assert rows
    for device, version, counterpart in rows:
        assert device
        assert version
        assert counterpart.startswith(COUNTERPARTS)
