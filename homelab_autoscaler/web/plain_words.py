"""Rewords the operator's messages for a reader who does not know Kubernetes or this project's resources.

Conditions and events address an administrator: they state what is wrong, and then name the field or the command that
fixes it. The pages keep the statement, and show the complete message under "For administrators".
"""

import re
from typing import Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, Reason, ReclaimCondition, SlotCondition

_FIELD: Final = r"\b(spec(\.\w+(\[\d+\])?)+|([a-z]+\.)?[a-z]{3,}[A-Z]\w+\.\w+)"
_INSTRUCTION: Final = re.compile(
    rf"{_FIELD}|\b[a-z]{{3,}}[A-Z]|`|{re.escape(names.GROUP)}/"
    r"|\b(homelab-autoscaler|kubectl|Group|ScheduledMachine|NodeClaim|Helm|RBAC|Secret)\b"
)
_BEFORE_RESOURCE: Final = (
    r"(^|\(|[,:] |'s |\b(?i:the|its|an?|this|that|another|other|one|no|of|for|on|as|or|and|by|allows"
    r"|active|last|next|newer|older|earlier|invalid|finished) )"
)
"""A user's note can contain the name of a resource too, as in "my time slot"."""
_REWORDINGS: Final = tuple(
    (re.compile(pattern), replacement)
    for pattern, replacement in (
        (r"Check the machine(, its network)? and (spec\.probe|its kubelet)", "Check the machine and its network"),
        (r"spec\.killSwitch is true", "its kill switch is set"),
        (r"spec\.(schedule\.)?enabled( and spec\.[\w.]+)? (is|are) false", "it is disabled"),
        (r"Set spec\.activityCheck, or run", "To power it off, run"),
        (r"its spec\.maxSize", "its size limit"),
        (rf" \([^()]*{_FIELD}[^()]*\)", ""),
        (rf"{_BEFORE_RESOURCE}[Cc]laim(s?)(?![\w/-])", r"\1request\2"),
        (rf"{_BEFORE_RESOURCE}[Ss]lot(s?)(?![\w/-])", r"\1machine\2"),
        (r"\bclaiming it\b", "requesting it"),
    )
)
_STATEMENT_REWORDINGS: Final = (
    (re.compile(r"^spec\.[\w.]+:"), "a setting needs to be corrected:"),
    (re.compile(r"\bspec(\.\w+(\[\d+\])?)+"), "a setting"),
    (re.compile(r"\bGroup\b"), "pool"),
)
"""For the first sentence, which cannot be left out."""
_COMMAND_OF_CONTROL: Final = re.compile(
    r"(?P<verb>[Rr]un) `(homelab-autoscaler )?(?P<name>on|off|auto|wake|return|unfreeze)( [\w.-]+)?`"
)
_CODE_NAMES: Final = frozenset({*Reason, *SlotCondition, *GroupCondition, *ClaimCondition, *ReclaimCondition})
_CAMEL_CASE: Final = re.compile(r"\b([A-Z][a-z]+){2,}\b")
_WORD_START: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")


def plain_words(message: str) -> str:
    """Return a message without its instructions for an administrator, and without the names of fields and resources."""
    return "; ".join(map(_reword_clause, message.split("; ")))


def _reword_clause(text: str) -> str:
    spelled_out = _CAMEL_CASE.sub(_spell_out, text.removesuffix("."))
    sentences = (_reword(sentence, _REWORDINGS) for sentence in spelled_out.split(". "))
    statement, *further = (_COMMAND_OF_CONTROL.sub(_name_control, sentence) for sentence in sentences)
    kept = [sentence for sentence in further if not _INSTRUCTION.search(sentence)]
    return ". ".join([_reword(statement, _STATEMENT_REWORDINGS), *kept]) + ("." if text.endswith(".") else "")


def _reword(sentence: str, rewordings: tuple[tuple[re.Pattern[str], str], ...]) -> str:
    reworded = sentence
    for pattern, replacement in rewordings:
        reworded = pattern.sub(replacement, reworded)
    return reworded[:1].upper() + reworded[1:] if sentence[:1].isupper() else reworded


def _name_control(command: re.Match[str]) -> str:
    return f"{'Select' if command['verb'].istitle() else 'select'} {command['name'].capitalize()}"


def _spell_out(word: re.Match[str]) -> str:
    return _WORD_START.sub(" ", word[0]).lower() if word[0] in _CODE_NAMES else word[0]
