"""Each kind of input gives the same result when it is saved with a byte-order mark and CRLF."""

from pathlib import Path

import pytest

from cluster.commands.script import parse_script
from cluster.lab.session.history_input import open_history_file
from cluster.server_file.loading import load_server_file
from cluster.sim.repros.repro import decode_repro
from cluster.text.input_files import read_script
from cluster.user_systems.workloads import WORKLOADS
from scenarios.catalog.files import read_spec_text
from scenarios.spec.parser import parse_spec
from scenarios.talks.loading import load_talk
from tests.cluster.user_systems.logs.lines import election
from tui.cli import run
from tui.shell.config import load_config

pytestmark = pytest.mark.exhaustive

ROOT = Path(__file__).parents[3]
RELEASED = "tests/released/7ca404ecf"
HISTORY = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n"


def check(path):
    assert run(["check", str(path)]) == 0


def show_drill(path):
    assert run(["drills", "--json", str(path)]) == 0


# kind -> its text or a sample file, and a function that returns or prints what it has read
KINDS = {
    "script": ("at 1 crash leader\nat 3 restart all\n", lambda path: parse_script(read_script(str(path))[1])),
    "history": (HISTORY, lambda path: list(open_history_file(str(path), "", print).entries)),
    "log": ("".join(f"{line}\n" for line in election()), check),
    "settings": ('theme = "paper"\n', lambda path: load_config({}, {}, path, None)),
    "talk": ('title = "T"\n[[step]]\nid = "a"\ncaption = "{leader} führt"\n', lambda path: load_talk(str(path))),
    "server file": (ROOT / "cluster/examples/redis.toml", lambda path: load_server_file(str(path), WORKLOADS)),
    "incident spec": (
        ROOT / "scenarios/incidents/election/stale_lock_holder/incident.toml",
        lambda path: parse_spec(read_spec_text(path), "spec"),
    ),
    "repro": (ROOT / RELEASED / "repro-5.json", lambda path: decode_repro(path.read_bytes(), "repro")),
    "saved drill": (ROOT / RELEASED / "drill-lab-5.json", show_drill),
}


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("kind", KINDS)
def test_byte_order_mark_and_crlf_do_not_change_the_result(tmp_path, capsys, kind, encoding):
    sample, read = KINDS[kind]
    text = sample.read_text() if isinstance(sample, Path) else sample
    path = tmp_path / "input.toml"
    path.write_text(text)
    expected = (read(path), capsys.readouterr())
    path.write_text(text, encoding=encoding, newline="\r\n")
    assert (read(path), capsys.readouterr()) == expected
