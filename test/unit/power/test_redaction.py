"""A device's text stays readable, and never shows a Secret value."""

import base64
import hashlib
import html
import itertools
import json
import re
import string
from urllib.parse import quote, quote_plus

import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_autoscaler.power.redaction import MAX_QUOTE_LENGTH, REDACTED, WITHHELD, Redactor
from homelab_autoscaler.power.replies import decode_body, explanations


def redactor(**secrets):
    result = Redactor()
    for key, value in secrets.items():
        result.add_secret(key, f"{value}\n".encode())
    return result


NOT_READY = {"MessageId": "IDRAC.2.8.SWC0700", "Message": "iDRAC is not ready.", "Resolution": "Retry in 30 seconds."}
REPLIES = {
    "IDRAC.2.8.SWC0700; iDRAC is not ready; Retry in 30 seconds": {
        "error": {"message": "See ExtendedInfo.", "@Message.ExtendedInfo": [NOT_READY]}
    },
    "iLO.2.14.InvalidOperationForSystemState": {
        "error": {"@Message.ExtendedInfo": [{"MessageId": "iLO.2.14.InvalidOperationForSystemState"}]}
    },
    "Not in the list": {"ResetType@Message.ExtendedInfo": [{"Message": "Not in the list.", "Resolution": "None."}]},
    "Parameter verification failed; timeout: type check ('integer') failed": {
        "message": "Parameter verification failed.\n",
        "errors": {"timeout": "type check ('integer') failed"},
    },
    "can't lock file '/var/lock/qemu-server/lock-101.conf' - got timeout": {
        "message": "can't lock file '/var/lock/qemu-server/lock-101.conf' - got timeout"
    },
    "VM k8s-1 isn't 'PowerIsOn' (0xd5)": "VM k8s-1 isn\u2019t `PowerIsOn' (0xd5)",
    "Entity switch.rack_1 not found": {"message": "Entity switch.rack_1 not found."},
    "alice is running e2fsck or resize2fs": "alice is running e2fsck or resize2fs",
    "sudo: Ein Passwort ist nötig": "sudo: Ein Passwort ist nötig",
    "The sender was not authorized": '<a:Envelope xmlns:a="s"><a:Body><a:Fault><a:Reason>'
    "<a:Text>The sender was not authorized.</a:Text></a:Reason></a:Fault></a:Body></a:Envelope>",
}


@pytest.mark.parametrize("expected", REPLIES)
def test_explanation_of_a_vendor_is_quoted_in_full(expected):
    reply = REPLIES[expected]
    body = (reply if isinstance(reply, str) else json.dumps(reply)).encode()
    key = base64.b64encode(b"".join(hashlib.sha512(bytes([n])).digest() for n in range(40))).decode()
    secrets = redactor(username="root", password="calvin", tokenId="ha@pve!power", privateKey=key)
    assert secrets.quote(*explanations(decode_body(body))) == f" ({expected})"


@pytest.mark.parametrize(
    "reason",
    [
        *(f"ann is running {name}" for name in ("cc1plus", "sha256sum", "md5sum", "s3cmd", "g++", "x86_64-linux-gn")),
        "ann is running gnome-terminal-; guest win11-pro is running; guest Win2022Srv is running",
        "the network sends 16 kB/s (activity.conf: max-sent 10)",
        *(f"disk {name} reads and writes 1200 kB/s (activity.conf: max-disk 400)" for name in ("nvme0n1", "mmcblk0p1")),
        "enp3s0f1 and nvme10n1p2 are busy",
        "the CPU load is 180% of a core (activity.conf: max-cpu 50)",
        "Run: chown root /etc/homelab-autoscaler/activity.d/jellyfin",
        "Run: chown root /volume1/.homelab-autoscaler/activity.d/10-s3sync.sh",
        "/boot/config/homelab-autoscaler/activity.conf: cannot understand 'max-sent 10kb' in line 3",
    ],
)
def test_reason_of_an_activity_check_keeps_ordinary_names(reason):
    assert Redactor().quote(*reason.split("; "), has_names=True) == f" ({reason})"


def test_password_that_looks_like_a_name_is_withheld():
    assert redactor(password="pass4word").quote("ann is running pass4word", has_names=True) == f" ({WITHHELD})"


def test_xml_with_entities_is_not_parsed():
    assert decode_body(b'<!DOCTYPE a [<!ENTITY b "text">]><a>&b;</a>') is None


ENCODINGS = [
    *(str, str.upper, str.title, repr, json.dumps, html.escape, quote, quote_plus, " ".join, "-".join),
    lambda text: text[::-1],
    lambda text: text.encode().hex(),
    lambda text: text.encode().hex(" "),
    lambda text: " ".join(map(hex, text.encode())),
    lambda text: hashlib.sha256(text.encode()).digest().hex(":")[:47],
    lambda text: str(list(text.encode())),
    lambda text: text.encode().decode("latin-1"),
    lambda text: text.encode("utf-16-le").decode("latin-1"),
    lambda text: base64.b32encode(text.encode()).decode(),
    lambda text: base64.b64encode(text.encode()).decode(),
    lambda text: base64.b64encode(f"root:{text}".encode()).decode(),
    lambda text: base64.urlsafe_b64encode(f"admin:{text}".encode()).decode(),
]
WORDS = st.sampled_from(["correct", "horse", "Battery", "staple", "fox", "power", "1984", "grün", "ox", "hunter2"])
PASSWORDS = st.one_of(
    st.text(string.ascii_lowercase, min_size=1, max_size=8),
    st.text(string.digits, min_size=1, max_size=8),
    st.text(string.ascii_letters + string.digits + string.punctuation + " éß", min_size=1, max_size=24),
    st.builds(str.join, st.sampled_from(["", " ", "-", "_", "&", "."]), st.lists(WORDS, min_size=1, max_size=5)),
)


def shown(lines):
    """Return the letters and digits that are left of a device's text."""
    return re.sub(rf"{re.escape(REDACTED)}|{re.escape(WITHHELD)}|[\W_]", "", "".join(lines))


@pytest.mark.exhaustive
@given(PASSWORDS, st.sampled_from(ENCODINGS))
def test_no_part_of_an_echoed_password_is_shown_in_any_encoding(password, encode):
    assert shown(redactor(password=password).clean([encode(password)])) == ""


@pytest.mark.exhaustive
@given(PASSWORDS, st.lists(st.integers(0, 24), max_size=4))
def test_password_that_is_split_across_fields_is_not_shown(password, cuts):
    edges = [0, *sorted(cuts), len(password)]
    fields = [password[start:end] for start, end in itertools.pairwise(edges)]
    assert shown(redactor(password=password).clean(fields)) == ""


@pytest.mark.parametrize("text", ["it starts with corr...", "word 3 is BATTERY", "xorsebax", "hor <br> seb <br> at"])
def test_text_with_a_part_of_a_passphrase_is_withheld(text):
    lines = redactor(password="correct horse battery staple").clean([text, "Log in again"])
    assert lines == [WITHHELD, "Log in again"]


@pytest.mark.parametrize("password", ["ADMIN", "0penBmc", "Password123!"])
def test_words_that_many_errors_use_are_shown_unless_the_password_is_echoed(password):
    secrets = redactor(username="admin", password=password)
    text = "Base.1.12.PasswordChangeRequired: Ask an Administrator for a new OpenBMC password"
    assert secrets.quote(text) == f" ({text})"
    assert password not in secrets.quote(f"{text} instead of {password}")


@pytest.mark.parametrize("password", ["password", "my password", "OpenBMC-1"])
def test_echoed_password_with_a_word_that_many_errors_use_is_withheld(password):
    assert redactor(password=password).quote(f"Login with {password} failed") == f" ({WITHHELD})"


def test_result_does_not_show_which_word_of_a_message_is_the_password():
    message = "Unable to change the power state of the server"
    assert {redactor(password=word).quote(message) for word in message.split()} == {f" ({WITHHELD})"}


def test_explanation_survives_an_echo_of_a_user_name_and_a_password_that_is_no_word():
    text = redactor(username="admin", password="p4ss=W0rd").quote("Login of admin with p4ss=W0rd is locked")
    assert text == f" (Login of {REDACTED} with {REDACTED} is locked)"


@pytest.mark.parametrize(
    "secret",
    [
        "6f1ed002ab5595859014ebf0951522d9",
        "eyJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJoYSJ9.c2ln",
        "aaaaaaaa-1b2c-4d3e-8f9a-0b1c2d3e4f5a",
        "xKqPzRmWvTnB",
        "c0ffee12",
        "s3cr3tpw",
        "qhzkvw7mtrpxbnd",
        "07401b.f395accd246ae52d",
        "tok_k3j9x0q2",
        "psk=sunshine",
        "https://user:sunshine@host",
        "@everyone",
    ],
)
def test_secret_that_the_job_does_not_know_is_removed_by_its_shape(secret):
    for has_names in (False, True):
        assert Redactor().quote(f"Got {secret} instead", has_names=has_names) == f" (Got {REDACTED} instead)"


@pytest.mark.exhaustive
@given(st.lists(st.text(st.characters(max_codepoint=255)) | st.sampled_from([" [a link]", "word " * 200])))
def test_quote_is_one_short_line_without_markup(texts):
    line = Redactor().quote(*texts)
    assert line.isprintable()
    assert len(line) < MAX_QUOTE_LENGTH + 10
    assert not set(line.replace(REDACTED, "")) & set("[]<>`*\\&@")
