"""Tracks what users have requested. What the operator writes into the requests annotation is never trusted."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.slot.requests import ENDED_SCRIPTS, StoredRequests

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.slot.requests import UserRequest

ON: Final = "on"


@dataclass
class UserRequests:
    """The requests that users have made for one machine.

    Attributes:
        ends: The end of the user's *on* and of each script. None means that it has no end.
        in_doubt: The keys of `ends` that the operator may remove, because something may have ended them.
        applied_uid: The UID of the NodeClaim whose expiry *on* follows, or "".
        off: The user's *off*, which may have ended.
        off_removed_at: When a user last removed an *off* that had not ended.
        untested: A user has asked that the machine stays on until its first power test.
        wakes: A user has run `wake`, and the operator has not removed that request yet.
        made_at: When a user made each request in `ends`. A renewal does not change this.
    """

    ends: dict[str, datetime | None] = field(default_factory=dict)
    in_doubt: set[str] = field(default_factory=set)
    applied_uid: str = ""
    off: UserRequest | None = None
    off_removed_at: datetime | None = None
    untested: bool = False
    wakes: bool = False
    made_at: dict[str, datetime] = field(default_factory=dict)

    def possible(self, at: datetime) -> set[str]:
        """Return the keys of the requests that may still exist."""
        return {key for key, end in self.ends.items() if end is None or at < end}

    def certain(self, at: datetime) -> set[str]:
        """Return the keys of the requests that nothing can have ended."""
        return self.possible(at) - self.in_doubt

    def waking(self, at: datetime) -> set[str]:
        """Like `certain`, but without the short time after a script, which only keeps a running machine on."""
        return self.certain(at) - {_script_key(ENDED_SCRIPTS)}

    def is_off(self, at: datetime) -> bool:
        return self.off is not None and not self.off.is_over(at)

    def was_off_after(self, since: datetime) -> bool:
        """Return whether *off* has applied at any time after `since`."""
        return self.is_off(since) or (self.off_removed_at is not None and self.off_removed_at > since)

    def on_user_write(self, record: StoredRequests, at: datetime) -> None:
        """Take over the record that a user has written."""
        ends = request_ends(record)
        self.made_at |= dict.fromkeys(ends.keys() - self.certain(at), at)
        self.in_doubt = {key for key in self.in_doubt & ends.keys() & self.ends.keys() if ends[key] == self.ends[key]}
        if self.is_off(at) and record.off is None:
            self.off_removed_at = at
        self.ends, self.off, self.untested = ends, record.off, record.untested
        self.wakes = record.wake is not None
        if record.on is None or not record.on.applied:
            self.applied_uid = ""

    def on_operator_write(self, record: StoredRequests) -> None:
        """Forget the requests in doubt that the operator has removed."""
        for key in self.in_doubt - request_ends(record).keys():
            self.ends.pop(key, None)
            self.in_doubt.remove(key)
        self.untested &= record.untested
        self.wakes &= record.wake is not None

    def on_applied_claim(self, uid: str, expires_at: datetime | None, at: datetime) -> None:
        """Set *on* for a NodeClaim that a user has created or changed."""
        if not self.is_off(at):
            self.made_at |= dict.fromkeys({ON} - self.certain(at), at)
            self.ends[ON], self.applied_uid = expires_at, uid
            self.in_doubt.discard(ON)


def read_record(slot: JsonObject | None) -> StoredRequests:
    """Return the stored requests of a raw slot. They are empty if the annotation is missing or unreadable."""
    text = ((slot or {}).get("metadata", {}).get("annotations") or {}).get(StoredRequests.annotation, "")
    return StoredRequests.parse(text) or StoredRequests()


def request_ends(record: StoredRequests) -> dict[str, datetime | None]:
    """Return the record in the form of `UserRequests.ends`."""
    scripts = {_script_key(key): script.until for key, script in record.scripts.items()}
    return scripts | ({ON: record.on.until} if record.on else {})


def sources_of(keys: set[str]) -> set[str]:
    """Return the sources under which a claim lists these keys of `UserRequests.ends`."""
    return {"Manual" if key == ON else "Script" for key in keys}


def _script_key(script_id: str) -> str:
    return f"script {script_id}"
