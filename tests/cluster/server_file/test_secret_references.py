"""Secrets in a script, which a repro hides and a replay needs again. All of them are made up."""

import pytest

from cluster.core.errors import UsageError
from cluster.server_file.secret_references import hide_secrets, is_hidden_form, restore_secrets

SECRETS = ("heron42", "egret42", "put")
SCRIPT = ("at 1 put a heron42", "at 1 put a egret42")
HIDDEN = tuple(hide_secrets(line, SECRETS) for line in SCRIPT)


def test_hidden_script_is_restored_from_the_same_secrets():
    assert [line[:-4] for line in HIDDEN] == ["at 1 put a ***@"] * 2
    assert restore_secrets(HIDDEN, SECRETS[::-1]) == SCRIPT


def test_line_whose_secret_is_missing_is_named():
    with pytest.raises(UsageError, match=f"at 1 put a ...@{HIDDEN[1][-4:]}` needs the secret"):
        restore_secrets(HIDDEN, ["heron42", "egret43"])


def test_hidden_line_matches_only_its_own_original():
    assert [is_hidden_form(HIDDEN[0], line) for line in SCRIPT] == [True, False]
