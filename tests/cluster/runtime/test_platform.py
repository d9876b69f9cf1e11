"""The contract of `cluster.runtime.platform`. `tests/macos` runs these tests again with macOS behaviour imposed."""

import asyncio
import errno
import fcntl
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from cluster.runtime.platform.clipboard import clipboard_command
from cluster.runtime.platform.files import sync_data, sync_to_device, try_add_reader
from cluster.runtime.platform.named_sockets import (
    _make_private_directory,
    list_named_sockets,
    named_socket,
    named_socket_address,
    peer_is_same_user,
)
from cluster.runtime.platform.processes import controlling_terminal, is_any_runnable, is_running
from cluster.runtime.platform.sockets import allow_datagram_size, set_connection_option
from cluster.runtime.platform.system import IS_LINUX, IS_MACOS, cpu_model

ROOT = Path(__file__).resolve().parents[3]
DEADLINE_S = 60

OWNS_A_NAME = """
import sys
from cluster.runtime.platform.named_sockets import named_socket
with named_socket(sys.argv[1]):
    print("bound", flush=True)
    sys.stdin.read()
"""
# The child replaces itself with another program, as a benchmarked server does. Both hold standard output open.
PARENT_OF_A_BOUND_CHILD = """
import os, sys
from cluster.runtime.platform.processes import die_with_parent
parent = os.getpid()
if os.fork() == 0:
    die_with_parent(parent)
    print(os.getpid(), flush=True)
    os.execvp("sleep", ["sleep", "600"])
sys.stdin.read()
"""
without_abstract_sockets = pytest.mark.skipif(IS_LINUX, reason="Linux uses no socket files; tests/macos runs this")


def start_python(code, *arguments):
    return subprocess.Popen(
        [sys.executable, "-c", code, *arguments], cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    )


@pytest.fixture
def name():
    return f"faultline-test-{os.getpid()}"


def files_of(name):
    return [] if IS_LINUX else list(Path(named_socket_address(name)).parent.glob(f"{name}*"))


def test_import_loads_no_heavy_or_posix_only_module():
    code = (
        "import pathlib, sys; sys.modules.pop('fcntl', None); "  # pathlib tries to import it
        "from cluster.runtime.platform import "
        "clipboard, files, marks, named_sockets, processes, socket_owners, sockets, system; "
        "print({'asyncio', 'ctypes', 'psutil', 'fcntl', 'resource'} & set(sys.modules))"
    )
    done = subprocess.run([sys.executable, "-S", "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    assert done.stdout == "set()\n"


@pytest.mark.processes
def test_child_is_killed_when_its_parent_is_killed():
    with start_python(PARENT_OF_A_BOUND_CHILD) as parent:
        child = psutil.Process(int(parent.stdout.readline()))
        assert is_running(child.pid)
        parent.kill()
        try:
            parent.communicate(timeout=DEADLINE_S)  # EOF: the child has exited too
        except subprocess.TimeoutExpired:
            child.kill()
            raise


@pytest.mark.processes
def test_exited_process_is_not_running_even_before_it_is_reaped():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        assert is_running(process.pid)
        process.stdin.close()
        while psutil.Process(process.pid).status() != psutil.STATUS_ZOMBIE:
            os.sched_yield()
        assert not is_running(process.pid)
    assert not is_running(process.pid)
    assert not is_running(10**30)
    assert controlling_terminal(process.pid) == ""


def test_named_socket_is_listed_and_reachable_while_it_is_open(name):
    with named_socket(name) as server, socket.socket(socket.AF_UNIX) as client:
        server.listen()
        assert name in list_named_sockets()
        client.connect(named_socket_address(name))
        with server.accept()[0] as connection:
            assert peer_is_same_user(connection)
    assert files_of(name) == []
    assert name not in list_named_sockets()


def test_name_in_use_is_rejected_and_stays_listed(name):
    with named_socket(name):
        with pytest.raises(OSError) as raised, named_socket(name):
            pass
        assert raised.value.errno == errno.EADDRINUSE
        assert name in list_named_sockets()


@pytest.mark.processes
def test_name_of_a_killed_owner_is_not_listed_and_its_files_are_removed(name):
    with start_python(OWNS_A_NAME, name) as owner:
        assert owner.stdout.readline() == b"bound\n"
        assert name in list_named_sockets()
        owner.kill()
    assert name not in list_named_sockets()
    assert files_of(name) == []


@without_abstract_sockets
def test_socket_directory_is_private(name):
    assert Path(named_socket_address(name)).parent.stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("flaw", ["readable by others", "symbolic link", "another owner"])
def test_unsafe_socket_directory_is_rejected(flaw, tmp_path, monkeypatch):
    directory = tmp_path / "sockets"
    _make_private_directory(directory)
    if flaw == "readable by others":
        directory.chmod(0o755)
    elif flaw == "symbolic link":
        directory.symlink_to(directory.rename(tmp_path / "target"))
    else:
        monkeypatch.setattr(os, "getuid", lambda: directory.stat().st_uid + 1)
    with pytest.raises(PermissionError):
        _make_private_directory(directory)


def test_invalid_socket_option_is_still_an_error():
    with socket.socket() as endpoint, pytest.raises(OSError):
        set_connection_option(endpoint, socket.SOL_SOCKET, 0x7FFF, 1)


def test_datagram_buffers_are_never_reduced():
    with socket.socket(type=socket.SOCK_DGRAM) as endpoint:
        before = endpoint.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        allow_datagram_size(endpoint, 16)
        assert endpoint.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) == before


async def test_regular_file_must_be_polled_and_a_socket_need_not_be():
    loop = asyncio.get_running_loop()
    ours, theirs = socket.socketpair()
    with Path(__file__).open("rb") as file, ours, theirs:  # noqa: ASYNC230 - the file is not read
        assert not try_add_reader(loop, file.fileno(), list)
        assert try_add_reader(loop, ours.fileno(), list)
        assert loop.remove_reader(ours)


@pytest.mark.parametrize("sync", [sync_data, sync_to_device])
def test_sync_succeeds_on_a_file_and_reports_errors(sync, tmp_path):
    with (tmp_path / "data").open("wb") as file:
        fd = file.fileno()
        sync(fd)
    with pytest.raises(OSError) as raised:
        sync(fd)
    assert raised.value.errno == errno.EBADF


@pytest.mark.skipif(not IS_MACOS, reason="only macOS has F_FULLFSYNC; tests/macos runs this")
def test_file_system_without_full_sync_gets_fsync(monkeypatch):
    def reject(fd, command):
        raise OSError(errno.ENOTSUP, "not supported")

    synced = []
    monkeypatch.setattr(fcntl, "fcntl", reject)
    monkeypatch.setattr(os, "fsync", synced.append)
    sync_to_device(7)
    assert synced == [7]


def test_pbcopy_is_used_on_macos_but_not_over_ssh(monkeypatch):
    monkeypatch.delenv("SSH_CONNECTION", raising=False)
    assert clipboard_command() == ("pbcopy" if sys.platform == "darwin" else "")
    monkeypatch.setenv("SSH_CONNECTION", "192.0.2.1 50000 192.0.2.2 22")
    assert clipboard_command() == ""


def test_cpu_model_is_never_empty():
    assert cpu_model()


def test_busy_process_is_runnable_and_a_stopped_one_is_not(monkeypatch):
    with subprocess.Popen(
        [sys.executable, "-c", "print(flush=True)\nwhile True: pass"], stdout=subprocess.PIPE
    ) as busy:
        try:
            busy.stdout.readline()
            assert is_any_runnable([busy.pid])
            with monkeypatch.context() as without_ps:
                without_ps.setenv("PATH", "")
                assert not is_any_runnable([busy.pid])
            busy.send_signal(signal.SIGSTOP)
            os.waitpid(busy.pid, os.WUNTRACED)
            assert not is_any_runnable([busy.pid])
        finally:
            busy.kill()
