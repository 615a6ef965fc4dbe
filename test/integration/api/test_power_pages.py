"""What docs/power shows is accepted as it stands."""

import re

import pytest
import yaml
from doc_snippets import DOCS, code_blocks

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.power.drivers import DRIVERS, driver_class
from homelab_autoscaler.power.request import Action

PAGES = sorted((DOCS / "power").glob("*.md"))
NOT_RUN = {("proxmox.md", "pveum")}
"""Programs that exist only on a vendor's machine."""
BLOCKS = [
    pytest.param(list(yaml.safe_load_all(text)), id=f"{page.stem}-{number}")
    for page in PAGES
    for number, text in enumerate(code_blocks(page, "yaml"))
]


@pytest.mark.parametrize("manifests", BLOCKS)
def test_a_slot_on_a_page_is_accepted_and_its_secrets_stand_beside_it(api, home, manifests):
    slots = [one for one in manifests if one["kind"] == "Node"]
    secrets = {one["metadata"]["name"]: one["stringData"] for one in manifests if one["kind"] == "Secret"}
    named = set()
    for slot in slots:
        created = api.create(home(Node), slot, dryRun="All", fieldValidation="Strict")
        power = Node.from_json(created).spec.power
        for way in Action:
            for step in driver_steps(power, way):
                if step.driver in DRIVERS:
                    driver_class(step.driver).model.model_validate(step.settings)
                named |= {name for _, name in step.secrets()}
    assert secrets.keys() == named


def test_every_command_in_a_block_is_taken_by_a_test_or_its_page_says_that_it_is_not():
    lines = [
        (page.name, line)
        for page in PAGES
        for text in code_blocks(page, "", "sh", "bash", "console")
        for line in text.splitlines()
    ]
    first = {(page, word) for page, line in lines for word in line.split()[:1]}
    shown = {(page, word) for page, word in first if word not in {"#", "for", "done"}}
    tests = "".join(path.read_text("utf-8") for path in (DOCS.parent / "test").rglob("test_*.py"))
    assert shown - set(re.findall(r'commands\("power/(\S+)", "(\S+)"\)', tests)) == NOT_RUN
    for page, program in NOT_RUN:
        assert f"`{program}` is not run by our tests" in (DOCS / "power" / page).read_text("utf-8")


@pytest.mark.requirement("CHANGE-15")
def test_every_driver_has_its_page():
    pages = {page.stem for page in PAGES}
    assert {re.sub("([A-Z])", r"-\1", name).lower() for name in DRIVERS} <= pages
