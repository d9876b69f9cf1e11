"""Tests of the local etcd backend: three members form a cluster and survive the loss of one."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import msgspec
import pytest

from cluster.clock.monotonic import now_us
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes import ports
from cluster.processes.zygote import Exited, Started
from scenarios.backends.etcd.local import PORTS_PER_SERVER, EtcdGroup, MemberLaunch, prepare
from scenarios.backends.group import GroupSpec, Launch, pid_file
from tests.programs import needs
from tests.scenarios.backends.etcd.group import ROOT

pytestmark = pytest.mark.processes

NAMES = ("kv1", "kv2", "kv3")


BECOME = "import sys; from scenarios.backends.etcd.local import serve; serve(bytes.fromhex(sys.argv[1]))"


def argv_of(launch: Launch) -> dict[str, str]:
    argv = msgspec.msgpack.decode(launch.payload, type=MemberLaunch).argv
    return dict(zip(argv[1::2], argv[2::2], strict=True))


class Members:
    """etcd members started without a zygote. `traced` holds (process, event, fields) tuples."""

    def __init__(self, folder: Path) -> None:
        self._ports = ports.allocate(len(NAMES) * PORTS_PER_SERVER)
        self.traced: list[tuple[str, str, dict[str, object]]] = []
        spec = GroupSpec(NAMES, self._ports.ports, folder, seed=1)
        self.group: EtcdGroup = prepare(spec, self._trace)
        self.heard = asyncio.Event()
        self.folder = folder
        self._log = (folder / "log").open("wb")
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def _trace(self, process: str, event: str, fields: Mapping[str, object]) -> None:
        self.traced.append((process, event, dict(fields)))
        self.heard.set()

    def start(self, name: str) -> None:
        argv = [sys.executable, "-P", "-c", BECOME, self.group.build_launch(name).payload.hex()]
        environment = {**os.environ, "PYTHONPATH": str(ROOT)}
        self.processes[name] = subprocess.Popen(argv, env=environment, stdout=self._log, stderr=self._log)
        self.group.on_process_report(Started(name, self.processes[name].pid, now_us()))

    def kill(self, name: str) -> None:
        self.processes[name].kill()
        self.processes[name].wait()
        self.group.on_process_report(Exited(name, self.processes[name].pid, -9, now_us()))

    def answer(self, *names: str) -> None:
        async def all_of_them() -> None:
            async with asyncio.timeout(30):
                await asyncio.gather(*map(self.group.wait_ready, names))

        asyncio.run(all_of_them())

    def close(self) -> None:
        for name in self.processes:
            self.kill(name)
        self._log.close()
        self._ports.close()


@pytest.fixture
def members(tmp_path: Path) -> Iterator[Members]:
    members = Members(tmp_path)
    yield members
    members.close()


@pytest.mark.exhaustive
@needs("etcd")
def test_three_members_form_a_cluster_and_survive_losing_one(members: Members) -> None:
    for name in NAMES:
        members.start(name)
    members.answer(*NAMES)
    members.kill("kv1")
    members.answer("kv2", "kv3")
    done = subprocess.run(
        [
            sys.executable,
            "-P",
            "-m",
            "tests.scenarios.backends.etcd.checks",
            "put_get_delete",
            ",".join(members.group.urls),
        ],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, done.stderr
    members.start("kv1")  # from its data on disk
    members.answer("kv1")
    assert pid_file(members.folder, "kv1").read_text() == str(members.processes["kv1"].pid)


@pytest.mark.exhaustive
@needs("etcd")
def test_leader_is_taken_from_the_members_own_status(members: Members) -> None:
    async def leader_but(*others: str) -> str:
        """Wait for a leader other than the given members."""
        async with asyncio.timeout(30):
            while True:
                try:
                    (leader,) = members.group.resolve("leader")
                except UsageError:
                    leader = ""
                if leader and leader not in others:
                    return leader
                members.heard.clear()
                await members.heard.wait()

    async def lives() -> None:
        watching = asyncio.create_task(members.group.watch())
        first = await leader_but()
        assert {*members.group.resolve("followers")} == {*NAMES} - {first}
        members.kill(first)
        with pytest.raises(UsageError, match="no leader"):
            members.group.resolve("leader")
        second = await leader_but(first)
        assert second in NAMES
        watching.cancel()
        led = [
            (process, fields["term"])
            for process, event, fields in members.traced
            if event == "raft.role" and fields["role"] == "leader"
        ]
        last_terms = dict(led)  # on a busy machine, there may have been other elections too
        assert last_terms[first] < last_terms[second]  # type: ignore[operator]
        assert len({term for _, term in led}) == len(led)
        assert any(
            event == "raft.state" and fields["applied"] == fields["commit"] != 0 for _, event, fields in members.traced
        )

    for name in NAMES:
        members.start(name)
    members.answer(*NAMES)
    asyncio.run(lives())


def test_members_dial_the_given_peer_urls(tmp_path: Path) -> None:
    group = EtcdGroup(GroupSpec(("kv1", "kv2"), (1, 2, 3, 4), tmp_path, seed=1), lambda *_: None, "etcd")
    assert group.peers == ("http://127.0.0.1:3", "http://127.0.0.1:4")
    through = argv_of(group.build_launch("kv2", ("http://127.0.0.1:5", "http://127.0.0.1:6")))
    assert through["--initial-cluster"] == "kv1=http://127.0.0.1:5,kv2=http://127.0.0.1:6"
    assert (through["--listen-peer-urls"], through["--initial-advertise-peer-urls"]) == (
        "http://127.0.0.1:4",
        "http://127.0.0.1:6",
    )
    alone = EtcdGroup(GroupSpec(("kv1",), (1, 2), tmp_path, seed=1), lambda *_: None, "etcd")
    assert alone.peers == ()
    assert argv_of(alone.build_launch("kv1", alone.urls))["--initial-cluster"] == "kv1=http://127.0.0.1:2"


_FAILS_OVER = """
import asyncio, sys
from scenarios.backends.etcd.etcd_client import EtcdKv
from cluster.core.errors import OutcomeUnknown

async def main():
    kv = await EtcdKv.open(sys.argv[1:], 5_000)
    await kv.put("k", "1")
    print("connected", flush=True)
    sys.stdin.readline()
    while True:
        try:
            print(await kv.put("k", "2"))
            break
        except OutcomeUnknown:  # the request went to the dead member, or there is no leader yet
            pass
    await kv.close()

asyncio.run(main())
"""


@needs("etcd")
@pytest.mark.exhaustive
def test_client_fails_over_when_its_member_dies(members: Members) -> None:
    for name in NAMES:
        members.start(name)
    members.answer(*NAMES)
    client = subprocess.Popen(
        [sys.executable, "-P", "-c", _FAILS_OVER, *members.group.urls],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    with client:
        assert client.stdout is not None
        assert client.stdout.readline() == "connected\n"
        members.kill("kv1")
        said, _ = client.communicate("go on\n", timeout=60)
        assert int(said) > 1


@pytest.mark.parametrize(
    ("scale", "lease", "heartbeat_ms"), [(1.0, None, 100), (0.115, None, 11), (20.0, None, 2_000), (2.0, "500", 133)]
)
def test_timers_satisfy_etcds_constraints_at_every_scale(
    scale: float, lease: str | None, heartbeat_ms: int, tmp_path: Path
) -> None:
    """A 500 ms `lease` scales to one second here, which etcd grants only with an election timeout of at most 2/3 s."""
    timers = {"timers_ms": {} if lease is None else {"lease": lease}}
    group = EtcdGroup(
        GroupSpec(("kv1",), (1, 2), tmp_path, seed=1, scale=scale, options=timers), lambda *_: None, "etcd"
    )
    given = argv_of(group.build_launch("kv1"))
    assert (int(given["--heartbeat-interval"]), int(given["--election-timeout"])) == (heartbeat_ms, 5 * heartbeat_ms)


def test_missing_program_is_reported_in_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EnvironmentFailed, match="etcd not found"):
        prepare(GroupSpec(("kv1",), (1, 2), tmp_path, seed=1), lambda *_: None)
