"""The schema number: which fields the CustomResourceDefinitions of this version have.

An API server drops from an object what its definition does not know, for good. So definitions carry the number, and a
manager does not lead under a lower one than its own.
"""

from typing import Final

FIELDS: Final = (
    "a4d8344f901ad27e",  # 1
)
"""A digest of the fields of all kinds for each number so far. A test says what to append; entries never change."""
SCHEMA: Final = len(FIELDS)
"""The number of this version."""
