"""Joins the source files of the activity check into the one script that `init` installs on a machine."""

import re
from importlib import resources
from typing import Final

_INCLUDE: Final = re.compile(r"^\. \./(\S+)\n", re.MULTILINE)


def read_check_script() -> str:
    """Return homelab-activity-check, with each line `. ./FILE` replaced by that file."""
    folder = resources.files(__package__)
    main = folder.joinpath("homelab-activity-check").read_text(encoding="utf-8")
    return _INCLUDE.sub(lambda line: "\n" + folder.joinpath(line[1]).read_text(encoding="utf-8"), main)
