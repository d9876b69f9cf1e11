"""A process tree includes descendants that leave their group or lose their parent, and no other process."""

import json
import signal
import subprocess
import sys

import pytest

from cluster.runtime import process_tree
from cluster.runtime.platform.processes import read_process
from tests.e2e.test_own import system  # noqa: F401 - fixture
from tests.macos.conftest import emulated, macos_python, scratch  # noqa: F401 - fixtures

pytestmark = pytest.mark.processes

# Forks two leaders. Each starts a daemon that holds a connection, and exits. Prints what the first tree contains.
_DAEMONS = """
import json, os, socket, subprocess, sys
from cluster.user_systems.proxy.owners import find_owner
from cluster.user_systems.servers.monitor import list_listeners
from cluster.runtime.process_tree import become_leader, find_trees, kill_remaining

def start(options):
    read_end, write_end = os.pipe()
    if (leader := os.fork()) == 0:
        become_leader()
        own_listener = socket.create_server(("127.0.0.1", 0))
        caller = socket.create_connection(listener.getsockname())
        daemon = subprocess.Popen(
            ["/bin/sleep", "120"], stdin=caller, stdout=own_listener, start_new_session=True, **options
        )
        os.write(write_end, json.dumps([daemon.pid, caller.getsockname(), own_listener.getsockname()]).encode())
        os._exit(0)
    os.waitpid(leader, 0)
    return leader, *json.loads(os.read(read_end, 200))

listener = socket.create_server(("127.0.0.1", 0))
leader, daemon, source, address = start(json.loads(sys.argv[1]))
other_leader, other_daemon, _, _ = start({})
result = {
    "tree": [process.pid == daemon for process in find_trees([leader])[leader]],
    "owner": str(find_owner(tuple(source), listener.getsockname(), {other_leader: "n1", leader: "n2"})),
    "listens": list_listeners(leader) == [tuple(address)],
    "killed": [kill_remaining(each) for each in (leader, other_leader)],
}
print(json.dumps(result))
"""


@pytest.mark.usefixtures("system")
@pytest.mark.parametrize("system", ["linux", pytest.param("macos", marks=pytest.mark.exhaustive)], indirect=True)
@pytest.mark.parametrize("options", [{"close_fds": True}, {"close_fds": False, "env": {}}], ids=["no-fds", "no-env"])
def test_daemon_belongs_to_the_tree_of_its_exited_leader(options):
    output = subprocess.check_output([sys.executable, "-c", _DAEMONS, json.dumps(options)], timeout=60)
    assert json.loads(output) == {"tree": [True], "owner": "n2", "listens": True, "killed": [True, True]}


def test_daemon_is_found_under_a_low_limit_on_file_locks():
    command = ["bash", "-c", 'ulimit -x 100000 && exec "$@"', "bash", sys.executable, "-c", _DAEMONS, "{}"]
    output = subprocess.check_output(command, timeout=60)
    assert json.loads(output) == {"tree": [True], "owner": "n2", "listens": True, "killed": [True, True]}


@pytest.fixture
def bystander():
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, process_group=0) as process:
        yield process
        process.kill()


def is_responsive(process):
    return process.communicate(b"x", timeout=60)[0] == b"x"


def test_process_that_reuses_the_pid_of_a_reaped_leader_is_not_signalled(bystander):
    assert not process_tree.kill_remaining(bystander.pid)
    assert is_responsive(bystander)


@pytest.mark.parametrize("is_reused", [False, True])
def test_pid_that_is_reused_after_the_search_is_not_signalled(bystander, monkeypatch, is_reused):
    entry = read_process(bystander.pid)
    found = entry._replace(started=entry.started - is_reused)
    monkeypatch.setattr(process_tree, "find_trees", lambda _leaders, **_: {bystander.pid: [found]})
    process_tree.signal_trees([bystander.pid], signal.SIGKILL, are_reaped=True)
    assert is_responsive(bystander) == is_reused
