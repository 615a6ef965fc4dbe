"""The termination message of a power Job that version 0.4.0 created."""

from typing import Any


def convert_result(result: dict[str, Any]) -> dict[str, Any]:
    """Return the result with the current names of its fields."""
    return {"unchanged" if key == "alreadyOn" else key: value for key, value in result.items()}
