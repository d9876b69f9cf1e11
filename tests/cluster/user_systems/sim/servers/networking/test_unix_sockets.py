"""In simulation, a network fault between two servers also applies to a Unix socket between them."""

import pytest

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import fill_unique_name, open_sweep, python_table
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

ECHO = """
listener = socket.socket(socket.AF_UNIX)
listener.bind(ADDRESS)
listener.listen()
connection, _ = listener.accept()
while data := connection.recv(1):
    connection.send(data)
time.sleep(600)
"""
# It exits, which fails the run, if a response takes a second.
CALLER = """
time.sleep(0.2)
connection = socket.socket(socket.AF_UNIX)
connection.connect(ADDRESS)
connection.settimeout(1)
while connection.send(b"x") and connection.recv(1):
    time.sleep(0.1)
"""


@pytest.mark.parametrize("address", ['"/tmp/UNIQUE"', 'chr(0) + "abstract"'], ids=["path", "abstract"])
@pytest.mark.parametrize(("duration", "verdict"), [("500ms", "pass"), ("2s", "violation")])
def test_partition_holds_the_data_of_a_unix_socket(tmp_path, address, duration, verdict):
    text = python_table("server.db", ECHO) + python_table("server.app", CALLER)
    path = tmp_path / "unix.toml"
    path.write_text(fill_unique_name(text.replace("ADDRESS", address)))
    with open_sweep(path, f"at 1 partition app | db for {duration}") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    assert outcome.verdict == verdict, outcome.reason
