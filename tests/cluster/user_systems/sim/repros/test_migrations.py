"""The samples of earlier releases become current repros, which are written back as the current version."""

import copy
import json
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from cluster.sim.repros import migrations as built_in_migrations
from cluster.sim.repros.repro import Repro, encode_repro
from cluster.sim.repros.repro_format import FORMAT, parse_repro
from cluster.user_systems.sim.repros import migrations
from cluster.user_systems.sim.repros.dependencies import are_shipped
from cluster.user_systems.sim.repros.migrations import migrate
from cluster.user_systems.sim.repros.repro import encode_program_repro
from tests import released
from tui.cli.debug.repro_files import decode_any_repro

RELEASED = Path(released.__file__).parent
SAMPLES = sorted(str(path.relative_to(RELEASED)) for path in RELEASED.glob("*/repro-*.json"))


def load(name):
    return decode_any_repro((RELEASED / name).read_bytes(), name)


@pytest.mark.parametrize("name", SAMPLES)
def test_sample_survives_being_written_as_the_current_version(name):
    repro = load(name)
    if isinstance(repro, Repro):
        assert not repro.edited
    written = encode_repro(repro) if isinstance(repro, Repro) else encode_program_repro(repro)
    assert json.loads(written)["format"] == FORMAT
    assert decode_any_repro(written, name) == repro


@pytest.mark.parametrize("name", ["39103c26/repro-2.json", "71c7d84b/repro-7.json", "0b0cc732/repro-10.json"])
def test_migration_leaves_its_argument_unchanged(name):
    stored = parse_repro((RELEASED / name).read_bytes(), name)
    original = copy.deepcopy(stored.document)
    module = migrations if stored.is_of_program else built_in_migrations
    assert module.migrate(stored.document, stored.version) != original
    assert stored.document == original


@pytest.mark.parametrize(
    ("name", "masked"),
    [
        ("da076ed63/repro-13-token.json", "passwords-and-variables"),
        ("7ca404ecf/repro-14-app.json", "secrets-and-variables"),
    ],
)
def test_shapes_keep_the_masks_of_their_release(name, masked):
    assert load(name).setup.masked_in_shapes == masked


def test_token_among_the_stored_arguments_is_masked():
    assert load("7ca404ecf/repro-9-token.json").program.command.endswith("--api-token=***'")


def test_first_repro_of_servers_knows_the_examples_of_its_release():
    first_etcd_file = "5f062bc110fb5858cafe6b68fedc4713"
    assert are_shipped(load("0b0cc732/repro-10.json").dependencies, [first_etcd_file])


@pytest.mark.parametrize(
    "change", [{"setup": 1}, {"plan": None}, {"program": {"command": 1}}, {"dependencies": {"shipped": 1}}]
)
def test_damaged_older_repro_is_rejected(change):
    document = json.loads((RELEASED / "71c7d84b/repro-7.json").read_text()) | change
    with pytest.raises(UsageError, match=r"old\.json: not a faultline repro file"):
        decode_any_repro(json.dumps(document).encode(), "old.json")


@pytest.mark.parametrize(
    ("kind", "text", "event", "condition"),
    [
        ("unsynced-write", "n1 lost the unsynced 'write it's' of 5.800 s; kept, it passes", "write it's", "if kept"),
        ("lost", "m7 was lost; delivered, it passes", "m7 was lost", "if delivered"),
        ("fault", "'at 1 crash n1'; without it, it passes", "'at 1 crash n1'", "without this"),
    ],
)
def test_cause_that_is_only_text_gets_its_facts(kind, text, event, condition):
    old = {"setup": {}, "program": {}, "diagnosis": {"causes": [{"kind": kind, "text": text}]}}
    [cause] = migrate(old, 11)["diagnosis"]["causes"]
    assert (cause["event"], cause["condition"]) == (event, condition)
