"""The schema revision, which identifies the set of fields in this version's CRDs.

The API server permanently prunes fields that the installed CRD does not define. Each CRD therefore carries the revision
in an annotation, and a manager does not become leader while the installed revision is lower than its own.
"""

from typing import Final

FIELD_DIGESTS: Final = (
    "a4d8344f901ad27e",  # 1
    "fb7850793fa27471",  # 2
    "02f71f7bd24d5fde",  # 3
    "a24c73afa949e6eb",  # 4
    "5bb59259a3301513",  # 5
    "01573facb63a8cfb",  # 6
    "859602f86fec515a",  # 7
    "b657ec9acb0a1b12",  # 8
    "47856d7e540bd043",  # 9
    "1d066c1eaa8af033",  # 10
    "bf8756911539a98f",  # 11
    "dc42c0251d7acb80",  # 12
    "428ec6f68550d223",  # 13
    "bf61977eeda177fd",  # 14
    "116debb3146c43f2",  # 15
    "8b2bfe386270808e",  # 16
    "67da9a1ff1962d93",  # 17
    "2e4a6beaa2c3288a",  # 18
    "2b607aaeb70e6ea7",  # 19
    "0a872368ebab1667",  # 20
    "4253b4e98c27ec21",  # 21
    "e1d4157b34965124",  # 22
    "2b3a5c25548b87d2",  # 23
    "9ac9931a2eef115e",  # 24
)
"""A digest of all CRD fields for each revision. Append only. A failing test prints the digest to append."""
SCHEMA_REVISION: Final = len(FIELD_DIGESTS)
"""The schema revision of this version."""
