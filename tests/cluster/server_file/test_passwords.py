"""Masking of passwords."""

import json
import shlex
from urllib.parse import quote_plus

import pytest

from cluster.server_file.passwords import (
    MaskedStream,
    list_spellings,
    mask_credentials,
    mask_echoes,
    mask_passwords,
    mask_sentence,
)

PASSWORD = "grün\"a'b\\c &9"
OUTPUT = b"auth hunter2 ok\nhunter hunter2hunter2 hun"


@pytest.mark.parametrize("split", range(1, len(OUTPUT)))
def test_stream_masks_a_password_that_is_split_between_reads(split):
    stream = MaskedStream(["hunter2"])
    assert b"".join(map(stream.feed, (OUTPUT[:split], OUTPUT[split:], b""))) == b"auth *** ok\nhunter ****** hun"


def test_longer_passwords_and_url_spellings_are_masked_whole():
    passwords = list_spellings(["a b", "", "a b/c"])
    assert mask_passwords("a b/c, a%20b%2Fc, a b", passwords) == "***, ***, ***"


@pytest.mark.parametrize(
    "text",
    [
        *(escape(PASSWORD) for escape in (str, repr, ascii, json.dumps, quote_plus, shlex.quote)),
        json.dumps(json.dumps(repr(PASSWORD))),
        r"grün\"a'b\\c \u00269",  # Go's encoding/json
        r"gr\xc3\xbcn\"a'b\\c &9",  # Redis
        r"gr\303\274n\"a\'b\\c\ \&9",  # bash
        "grün\"a''b\\c &9",  # SQL
        'grün\\"a…',  # a shortened value
    ],
)
def test_escaped_password_is_masked(text):
    assert mask_passwords(text, [PASSWORD]).strip("\"'\\…") == "***"


def test_stream_masks_an_endless_line_without_holding_it():
    stream = MaskedStream([PASSWORD])
    data = (json.dumps(PASSWORD).encode() + b"\xff") * 50_000
    early = b"".join(stream.feed(data[start : start + 65_537]) for start in range(0, len(data), 65_537))
    rest = stream.feed(b"")
    assert early + rest == b'"***"\xff' * 50_000
    assert len(rest) < len(early)


def test_ordinary_password_leaves_identifiers_and_numbers():
    passwords = ["leader", "1"]
    assert mask_passwords("n1 term 1 leadership auth=1 -pleader", passwords) == "n1 term 1 leadership auth=*** -p***"
    assert mask_sentence('the leader n1 read "leader", not 1', passwords) == 'the leader n1 read "***", not 1'


@pytest.mark.parametrize(
    ("template", "value"),
    [
        ("PGPASSWORD=%s psql", r"a\ b'c'd"),
        ("PGPASSWORD='%s' psql -c 'select 1'", r"a'\'' b"),
        ("""psql -c "alter role app PASSWORD '%s'" -h "db1" """, "it'' s"),
        ("alter role app password\n%s;", r"E'a\' b'"),
        ("alter role app password %s;", "$x$a b$x$"),
        ("psql -c 'alter role app password '%s' -h db1", r"\''ab'\''"),
        ("redis-cli -h db1 -a %s ping", "ab"),
        ("redis-cli auth app %s", "ab"),
        ("redis-cli auth %s && ls", "ab"),
        ("redis-cli acl setuser app on '>%s' +@all", "ab"),
        ("etcdctl --user root:%s get a", "ab"),
    ],
)
def test_password_in_a_command_is_masked(template, value):
    assert mask_credentials(template % value) == template % "***"


@pytest.mark.parametrize(
    "text",
    [
        'password authentication failed for user "app"',
        "grep masterauth data/db1/redis.conf",
        'redis-cli config set masterauth "$(redis-cli config get masterauth | tail -1)"',
        "redis-cli -u redis://db1:6379 ping; ls -a data",
    ],
)
def test_text_without_a_password_is_unchanged(text):
    assert mask_credentials(text) == text


def test_output_does_not_repeat_the_password_of_its_command():
    lines = ["""syntax error at or near "'hunter2'" """, "LINE 1: ...nter2' bogus"]
    assert mask_echoes("psql -c 'select 1'", lines) == lines
    assert mask_echoes("psql -c \"alter role a password 'hunter2' bogus\"", lines) == [
        """syntax error at or near "'***'" """,
        "LINE 1: ...***",
    ]
