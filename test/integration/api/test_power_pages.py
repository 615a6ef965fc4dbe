"""What docs/power shows is accepted as it stands."""

import re

import pytest
import yaml
from pages import DOCS, blocks

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.power_command import steps
from homelab_autoscaler.power.drivers import DRIVERS, driver_class
from homelab_autoscaler.power.order import Way

PAGES = sorted((DOCS / "power").glob("*.md"))
BLOCKS = [
    pytest.param(list(yaml.safe_load_all(text)), id=f"{page.stem}-{number}")
    for page in PAGES
    for number, text in enumerate(blocks(page, "yaml"))
]


@pytest.mark.parametrize("manifests", BLOCKS)
def test_a_slot_on_a_page_is_accepted_and_its_secrets_stand_beside_it(api, home, manifests):
    slots = [one for one in manifests if one["kind"] == "Node"]
    secrets = {one["metadata"]["name"]: one["stringData"] for one in manifests if one["kind"] == "Secret"}
    named = set()
    for slot in slots:
        created = api.create(home(Node), slot, dryRun="All", fieldValidation="Strict")
        power = Node.from_json(created).spec.power
        for way in Way:
            for step in steps(power, way):
                if step.driver in DRIVERS:
                    driver_class(step.driver).model.model_validate(step.settings)
                named |= {name for _, name in step.secrets()}
    assert secrets.keys() == named


def test_every_driver_has_its_page():
    pages = {page.stem for page in PAGES}
    assert {re.sub("([A-Z])", r"-\1", name).lower() for name in DRIVERS} <= pages
