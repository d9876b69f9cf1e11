"""What `Lab` and `SyncLab` share: the options, the state that the engine reports, and the requests to the engine."""

import itertools
import os
import warnings
import weakref
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from pathlib import Path
from types import NoneType
from typing import ClassVar, Literal

from faultline import _events
from faultline._connection import Call, Connection, Message, StrPath, borrow_engine, copy_as_json, decode, take_engine
from faultline._errors import IdleFaultWarning, LabStopped, UsageError, is_deliberate
from faultline._events import Event, EventLog
from faultline._report import Report

__tracebackhide__ = is_deliberate


LEADER_TIMEOUT_S = 30.0

type ReadMode = Literal["linearizable", "lease", "serializable"]


@dataclass(frozen=True)
class CommandResult:
    """The result of a successful command.

    Attributes:
        detail: The lab's response, for people to read.
        value: The value that a `get` read, or None.
        fault_id: The ID of the fault that the command started, or None.
    """

    detail: str
    value: str | None
    fault_id: int | None


@dataclass(frozen=True)
class Fault:
    """An injected fault. In `command` and `nodes`, roles such as `leader` are replaced with nodes."""

    id: int
    command: str
    nodes: tuple[str, ...]


@dataclass(frozen=True)
class Endpoint:
    """Where a real server, such as etcd, accepts clients.

    Attributes:
        port: The client port. Network faults affect only the connections to `proxy_port`.
        group: The NAME of the `[server.NAME]` table that describes the server in the TOML file (`Lab(servers=FILE)`).
        ports: All ports of the server, by their names in that file.
        proxy_ports: The ports of the fault injection proxies, by the name of the port that each forwards to. The
            servers connect to each other through these proxies.
        pid: The server's process ID when `lab.endpoints` was read, or None if the server was down.
        data_dir: The server's `{data}` directory. It is deleted when the lab stops.
        log: The file with the server's output. It is deleted when the lab stops, unless the lab has a `log_dir` or an
            error or the report's `reason` names a log.

    For a server that was already running, `port` is the proxy's, and `pid`, `data_dir` and `log` are None.
    """

    host: str
    port: int
    group: str
    ports: Mapping[str, int]
    proxy_ports: Mapping[str, int]
    pid: int | None = field(default=None, compare=False)
    data_dir: Path | None = field(default=None, compare=False)
    log: Path | None = field(default=None, compare=False)

    @property
    def address(self) -> str:
        """The client address as HOST:PORT."""
        return f"{self.host}:{self.port}"

    @property
    def proxy_port(self) -> int:
        """The port of the proxy in front of `port`. Raise `UsageError` if the server file gives it none."""
        for name, proxy_port in self.proxy_ports.items():
            if self.port in (self.ports[name], proxy_port):
                return proxy_port
        raise UsageError(f"the client port of {self.group} has no proxy: add it to `proxied` in the server file")

    @property
    def proxy_address(self) -> str:
        """The HOST:PORT at which faults such as "latency client>db 1s" apply."""
        return f"{self.host}:{self.proxy_port}"


@dataclass(frozen=True)
class LabState:
    """The state of a started lab. The engine sends it whenever it changes, before any response that depends on it."""

    title: str
    nodes: tuple[str, ...]
    zones: Mapping[str, tuple[str, ...]]
    endpoints: Mapping[str, Endpoint]


class _Updates:
    """Receives the engine's updates. It is separate from the lab, which the reading thread must not keep alive.

    Attributes:
        failure: Why the lab stopped unexpectedly, or "".
    """

    def __init__(self) -> None:
        self.state: LabState | None = None
        self.events = EventLog()
        self.failure = ""

    def receive(self, update: Message) -> None:
        if "state" in update:
            self.state = decode(update["state"], LabState)
        if "events" in update:
            self.events.extend(decode(fields, getattr(_events, name)) for name, fields in update["events"])
        if "failure" in update:
            self.failure = update["failure"]
            self.events.close()


class BaseLab:
    """A cluster of real processes with a client workload and checkers.

    The cluster is the built-in Raft store by default. With `program`, each node runs your own program. With `servers`,
    the nodes are real servers such as etcd, which a TOML *server file* describes.

    Args:
        nodes: The number of nodes, by default 5, or as many as `zones` has. With `servers`, the server file sets it.
        program: The command of a node that speaks the Maelstrom protocol, as for `faultline own`.
        servers: The path of a server file, the `[NAME=]HOST:PORT` or URL of a server that is already running, or a
            list of such addresses.
        workload: The client workload for `program` or `servers`, such as "broadcast". With `servers`, "none" runs no
            clients.
        rate: The workload's operations per second. With 0, it is off until a `workload` command.
        seed: The seed for all random choices, by default a random one.
        record: The path of a new recording for `faultline replay`.
        log_dir: The directory in which to keep the output of a program or of servers.
        voters: The number of voting nodes of the built-in cluster.
        profile: The timing profile of the built-in cluster: "demo", "lan" or "wan". By default, it suits `zones`.
        zones: The zones of the built-in cluster, as for `--zones`: "three-regions", or "us=n1,n2 eu=n3 us:eu=80ms".
        bugs: Protocol bugs to inject into the built-in cluster, as for `--break`.
        tuning: Protocol settings of the built-in cluster, as for `--set`.
        leader_message: The message that identifies a program's leader, as `TYPE` or `TYPE.TERM_FIELD`.
        consistency: The consistency models for a program's transactions, separated by commas.
        strict: Whether a warning about `program` or `servers` makes the verdict "violation". Without
            `finish()`, a fault that affected no traffic raises `IdleFaultWarning`, as it always does in the lab of a
            pytest fixture. Such a lab then also fails its test unless the verdict is "pass".
        ready_timeout: The seconds to wait for startup. The default is 20 for the built-in cluster, 10 for each node of
            a program, and 30 for each server.
        params: Values for the `[param]` table of the server file, as for `--param`.
        allow_external: Whether `servers` may have addresses other than loopback, as for `--allow-external`.
        allow_other_users: Whether every user of this machine may connect to the proxies of `servers`.
        ordered: Whether each link between a program's nodes delivers its messages in order, as for `--ordered`.

    Raises:
        UsageError: An option is invalid, or does not apply to this kind of cluster.
        EnvironmentFailed: A server's program is not installed.
    """

    _PUBLIC_NAME: ClassVar[str]
    _BLOCK: ClassVar[str]  # the statement that starts the lab
    _fault_keys: ClassVar[Iterator[int]] = itertools.count()
    # These exist once the lab has been entered. Until then it is plain data, which can be copied and pickled.
    _engine: Connection
    _updates: _Updates

    def __init__(
        self,
        *,
        nodes: int | None = None,
        program: StrPath | Sequence[StrPath] | None = None,
        servers: StrPath | Sequence[str] | None = None,
        workload: str | None = None,
        rate: float | None = None,
        seed: int | None = None,
        record: StrPath | None = None,
        log_dir: StrPath | None = None,
        voters: int | None = None,
        profile: Literal["demo", "lan", "wan"] | None = None,
        zones: str | None = None,
        bugs: str | Sequence[str] | None = None,
        tuning: Mapping[str, str | float] | None = None,
        leader_message: str | None = None,
        consistency: str | None = None,
        strict: bool = False,
        ready_timeout: float | None = None,
        params: Mapping[str, object] | None = None,
        allow_external: bool = False,
        allow_other_users: bool = False,
        ordered: bool = False,
    ) -> None:
        arguments = {name: value for name, value in locals().items() if name != "self"}
        self._options = copy_as_json(arguments | {"strict": bool(strict), "ordered": bool(ordered)})
        self._cwd = os.getcwd()
        self._was_entered = False
        self._is_stopping = False
        self._finishing: Call[Report] | None = None
        self._is_report_taken = False  # by `finish`; otherwise, the pytest plugin asserts on it
        self._is_from_fixture = False
        self._validate()

    def _validate(self) -> None:
        with borrow_engine() as engine:
            engine.call(NoneType, "validate_lab", options=self._options).wait()

    def __repr__(self) -> str:
        state = self._updates.state if self._was_entered else None
        return f"<faultline.{self._PUBLIC_NAME}{', not started' if state is None else ' ' + state.title}>"

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of the nodes, such as "n1" or "etcd1"."""
        return self._get_state().nodes

    @property
    def zones(self) -> Mapping[str, tuple[str, ...]]:
        """The nodes of each zone. It is empty unless the lab has zones."""
        return dict(self._get_state().zones)

    @property
    def endpoints(self) -> Mapping[str, Endpoint]:
        """The client endpoint of each server that has a port, by name. It is empty unless the lab runs servers."""
        return dict(self._get_state().endpoints)

    @property
    def recording(self) -> Path | None:
        """The path of the recording, if there is one. The file is complete once the lab has stopped."""
        record = self._options["record"]
        return Path(os.path.normpath(Path(self._cwd, record))) if record else None

    def _get_state(self) -> LabState:
        if not self._was_entered or self._updates.state is None:
            raise UsageError(
                f"the lab has not started: use it inside `{self._BLOCK} faultline.{self._PUBLIC_NAME}(...) as lab`"
            )
        return self._updates.state

    @property
    def _is_running(self) -> bool:
        return self._was_entered and self._engine.is_usable and not (self._is_stopping or self._updates.failure)

    def _request[T](self, result_type: type[T], method: str, **arguments: object) -> Call[T]:
        """Call a method of the engine's lab. Raise `UsageError` if the lab has not started, or has finished."""
        self._get_state()
        if self._is_stopping:
            raise UsageError(
                f"the lab has finished: it cannot be used after `finish()` or outside its `{self._BLOCK}` block"
            )
        return self._engine.call(result_type, method, **arguments)

    def _request_start(self) -> Call[None]:
        if self._was_entered:
            raise UsageError("a lab can be started only once: create a new one")
        updates = self._updates = _Updates()
        self._engine = take_engine(self._cwd)
        self._was_entered = True
        self._engine.exited.add_done_callback(lambda _: updates.events.close())
        weakref.finalize(self, self._engine.close)
        return self._engine.start_lab(self._options, updates.receive)

    def _request_idle_faults(self) -> Call[tuple[list[str], list[str]]] | None:
        """Request a description of each new fault that affected no traffic. Return None unless servers are running."""
        if self._is_running and self._options["servers"] and self._updates.state:
            return self._request(tuple[list[str], list[str]], "take_idle_faults")
        return None

    def _report_idle_faults(self, found: tuple[list[str], list[str]], location: tuple[str, int] | None = None) -> None:
        """Warn at the file and line `location`, or else at the user's call. Raise for the idle faults of a test."""
        idle, between_servers = found
        if idle and (self._options["strict"] or self._is_from_fixture):
            raise IdleFaultWarning("\n".join(idle))
        for description in (*idle, *between_servers):
            if location:
                warnings.warn_explicit(description, IdleFaultWarning, *location)
            else:
                warnings.warn(description, IdleFaultWarning, stacklevel=3)

    def _request_fault_end(self, key: int) -> Call[None] | None:
        """Heal the fault that `start_fault` started under `key`. Return None if the lab has stopped."""
        return self._request(NoneType, "end_fault", key=key) if self._is_running else None

    def _request_finish(self) -> Call[Report]:
        if self._finishing is None:
            self._finishing = self._request(Report, "finish")
        return self._finishing

    def _follow_events(self) -> Iterator[Event | Future[None]]:
        """Yield the events, and the futures to wait for between them."""
        self._get_state()
        yield from self._updates.events.follow()
        if self._updates.failure or not self._is_stopping:
            raise LabStopped(self._updates.failure or self._describe_engine_exit())

    def _describe_engine_exit(self) -> str:
        return f"the lab has stopped: {self._engine.exited.result()}"

    def _begin_stop(self) -> None:
        """Mark the lab as stopping. An engine that has exited before that could not report its own failure."""
        if self._was_entered and self._updates.state and not (self._is_stopping or self._engine.is_usable):
            self._updates.failure = self._updates.failure or self._describe_engine_exit()
        self._is_stopping = True

    def _start(self) -> None:
        """Start the lab, and block until it is ready."""
        start = self._request_start()
        try:
            start.wait()
        except BaseException:
            self._stop()
            raise

    def _stop(self) -> None:
        """Stop the lab if it is still running, and block until its processes have exited."""
        self._begin_stop()
        if self._was_entered:
            self._engine.close()
