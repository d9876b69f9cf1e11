"""Secrets in a script, which a repro hides and a replay needs again. All of them are made up."""

import re

import pytest

from cluster.core.errors import UsageError
from cluster.server_file.secret_references import hide_secrets, hide_variables, is_hidden_form, restore_secrets

SECRETS = ("heron42", "egret42", "put")
SCRIPT = ("at 1 put a heron42", "at 1 put a egret42")
HIDDEN = tuple(hide_secrets(line, SECRETS) for line in SCRIPT)


def test_hidden_script_is_restored_from_the_same_secrets():
    assert [line[:-4] for line in HIDDEN] == ["at 1 put a ***@"] * 2
    assert tuple(restore_secrets(line, SECRETS[::-1]) for line in HIDDEN) == SCRIPT


def test_line_whose_secret_is_missing_is_named():
    with pytest.raises(UsageError, match=f"at 1 put a ...@{HIDDEN[1][-4:]}` in the repro needs the secret"):
        restore_secrets(HIDDEN[1], ["heron42", "egret43"])


def test_hidden_line_matches_only_its_own_original():
    assert [is_hidden_form(HIDDEN[0], line) for line in SCRIPT] == [True, False]


def test_ordinary_variable_is_hidden_only_as_a_word_and_outside_references():
    checksum = HIDDEN[0][-4:]
    variables = ["charges", checksum]
    hidden = hide_variables(f"POST /charges/recharges/***@{checksum}", variables)
    assert re.fullmatch(rf"POST /\*\*\*@\w{{4}}/recharges/\*\*\*@{checksum}", hidden)
    assert restore_secrets(hidden, [*variables, *SECRETS]) == "POST /charges/recharges/heron42"
