"""A connection is attributed to the server whose process group, or a descendant of that group, holds its socket."""

import os
import shlex
import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest

from cluster.runtime.platform.socket_owners import SocketIdentity, supports_socket_lookup
from cluster.user_systems.proxy import owners
from cluster.user_systems.proxy.owners import NonNodeOwner, find_owner
from tests.cluster.user_systems.proxy.network import process_group_holding
from tests.programs import needs

pytestmark = pytest.mark.processes

# In each script, the group's leader closes the socket (descriptor 2) and one other process keeps it.
_WAIT_FOR_STDIN = "import os, sys; os.setsid(); print(flush=True); sys.stdin.read()"
SCRIPTS = {
    "leader": "echo; read line",
    "child": "exec 3<&0 4>&2 2>&-; (echo; read line <&3) & exec 4>&-; wait",
    "orphan": "exec 3<&0 4>&2 2>&-; (read line <&3 &); exec 4>&-; echo; read line",
    "own_session": f"exec 3<&0 4>&2 2>&-; {shlex.quote(sys.executable)} -Ic '{_WAIT_FOR_STDIN}' <&3 & exec 4>&-; wait",
}


@pytest.fixture(params=["native", "psutil"])
def lookup(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "psutil":
        monkeypatch.setattr(owners, "supports_socket_lookup", lambda: False)


@pytest.fixture
def destination() -> Iterator[tuple[str, int]]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()


@pytest.mark.usefixtures("lookup")
@pytest.mark.parametrize("holder", SCRIPTS)
def test_socket_is_attributed_to_the_server(destination: tuple[str, int], holder: str) -> None:
    with (
        socket.create_connection(destination) as other,
        socket.create_connection(destination) as caller,
        process_group_holding(other) as other_group,
        process_group_holding(caller, SCRIPTS[holder]) as group,
    ):
        assert find_owner(caller.getsockname(), destination, {other_group: "n1", group: "n2"}) == "n2"
        assert find_owner(caller.getsockname(), destination, {other_group: "n1"}) is NonNodeOwner.CLIENT


@pytest.mark.usefixtures("lookup")
def test_dual_stack_socket_is_attributed_to_the_server(destination: tuple[str, int]) -> None:
    """The JVM connects to IPv4 addresses through IPv6 sockets."""
    try:
        caller = socket.create_connection(("::ffff:127.0.0.1", destination[1]))
    except OSError:
        pytest.skip("IPv6 is not available")
    with caller, process_group_holding(caller) as group:
        assert find_owner(("127.0.0.1", caller.getsockname()[1]), destination, {group: "n1"}) == "n1"


@pytest.mark.skipif(not supports_socket_lookup(), reason="needs sock_diag")
def test_socket_closed_during_the_search_is_not_taken_for_a_client(
    destination: tuple[str, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.create_connection(destination) as caller:
        monkeypatch.setattr(owners, "has_socket_inode", lambda _pid, _inode: caller.close())
        assert find_owner(caller.getsockname(), destination, {os.getpid(): "n1"}) is NonNodeOwner.CLOSED


@pytest.mark.parametrize(
    ("uid", "owner"),
    [
        (1_000, NonNodeOwner.CLOSED),
        (1_001, NonNodeOwner.CLOSED),
        (1_002, NonNodeOwner.CLOSED_BY_OTHER_USER),
        (0, NonNodeOwner.CLOSED_BY_UNKNOWN_USER),
    ],
    ids=["own", "server", "other", "forgotten"],
)
def test_closed_socket_is_judged_by_the_user_that_the_kernel_has_kept(monkeypatch, uid, owner) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1_000)
    monkeypatch.setattr(owners, "_read_user", lambda _pid: 1_001)
    monkeypatch.setattr(owners, "supports_socket_lookup", lambda: True)
    monkeypatch.setattr(owners, "query_tcp_socket", lambda *_: SocketIdentity(uid, inode=0))
    assert find_owner(("127.0.0.1", 1), ("127.0.0.1", 2), {os.getpid(): "n1"}) is owner


_FIND_OTHER_USERS_SOCKET = """
import os, socket, subprocess
from cluster.runtime.platform.socket_owners import has_socket_inode
with socket.socket() as held, subprocess.Popen(["cat"], stdin=-1, pass_fds=[held.fileno()], user=1, group=1) as child:
    print(has_socket_inode(child.pid, os.fstat(held.fileno()).st_ino))
"""


@needs("setpriv")
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can switch users")
def test_root_without_ptrace_capability_finds_another_users_socket():
    command = ["setpriv", "--bounding-set", "-sys_ptrace", sys.executable, "-c", _FIND_OTHER_USERS_SOCKET]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout.split() == ["True"]
