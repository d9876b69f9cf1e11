"""The parsed contents of a server file.

The table `[server.etcd]` with `count = 3` yields three `Server` structs, one per process.

After parsing, strings may still contain placeholders, such as `{data}` for the server's data directory. *Expansion*
(`placeholders.expand_servers`) returns the same structs with the placeholders replaced.
"""

from typing import Final, Literal

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.server_file.addresses import LOOPBACK, parse_address

# An action's `{pid}` and `{output}` are known only when it runs. They expand to these, which no argument can contain.
PID_MARK: Final = "\0<pid>"
OUTPUT_MARK: Final = "\0<output>"
_TIMEOUT_EXIT_CODE: Final = 124  # of `timeout`, when it has ended its command


class Probe(msgspec.Struct, frozen=True, kw_only=True):
    """A health request to a server, and the regular expressions to search for in the response.

    A readiness probe uses `expect`. A role probe uses `leader`, `follower`, `term` and `shard`.

    Attributes:
        url: `tcp://HOST:PORT` or `http://HOST:PORT/PATH`, or "" with `command`.
        command: A program to run instead. Its output is the response, and it must exit with status 0.
        payload: The text to send over TCP or in an HTTP POST. With None, TCP sends nothing and HTTP uses GET.
        expect: Matches when the server is ready. With "", a TCP connection or an HTTP status 2xx is enough.
        leader: Matches when the server is a leader.
        follower: Matches when it is a follower. With "", every server but a leader is one.
        term: Captures the server's election term in the first pair of parentheses. With "", the term is unknown.
        shard: Captures the name of the shard that the server leads. With "", there is one leader for all servers.
    """

    url: str = ""
    command: tuple[str, ...] = ()
    payload: str | None = None
    expect: str = ""
    leader: str = ""
    term: str = ""
    shard: str = ""
    follower: str = ""

    @property
    def is_http(self) -> bool:
        return self.url.startswith("http://")

    @property
    def host(self) -> str:
        """Valid only after expansion, as `port` is."""
        return parse_address(self.url.split("/")[2])[0]

    @property
    def port(self) -> int:
        return parse_address(self.url.split("/")[2])[1]

    @property
    def path(self) -> str:
        """The HTTP request target, including the query."""
        return "/" + "".join(self.url.split("/", 3)[3:])


class MembersProbe(Probe, frozen=True, kw_only=True):
    """A request for a server's opinions of its peers, and the regular expressions that read the response.

    Attributes:
        peer: Captures an alias of a peer. Each match starts that peer's *entry*, which extends to the next match.
        alive, suspect, failed: Match an entry in that state. If `alive` is "", it matches every entry.
        level: Captures an entry's suspicion level, such as φ.
        missing: The state of a peer that has no entry, or "" if that is unknown.
        end: Matches only a complete response. With "", a TCP response ends when the server closes the connection.
        id: An additional alias of this server, or "".
        nodes_by_alias: The servers by their lower-case names, IDs, ports and addresses. Set by expansion.
        probed_nodes: The servers that have a members probe. Set by expansion.
    """

    peer: str
    alive: str = ""
    suspect: str = ""
    failed: str = ""
    level: str = ""
    missing: str = ""
    end: str = ""
    id: str = ""
    nodes_by_alias: dict[str, NodeId] = {}
    probed_nodes: tuple[NodeId, ...] = ()

    @property
    def patterns(self) -> dict[str, str]:
        """The regular expressions by key."""
        return {key: getattr(self, key) for key in ("peer", "alive", "suspect", "failed", "level", "end")}


class Client(msgspec.Struct, frozen=True, kw_only=True):
    """How the workload sends requests to a server.

    The kind "adapter" runs `command`, a user's program that translates the requests for the server. The other kinds
    connect to `address` (HOST:PORT).

    Attributes:
        user: The Redis ACL user, or "" for the default user.
        key_prefix: Keeps the workload's keys apart from the data of an attached server, and from those of earlier runs.
        read_mode: The consistency mode of Consul's reads: "consistent", "default" or "stale".
    """

    kind: Literal["etcd", "redis", "consul", "adapter"]
    address: str = ""
    command: tuple[str, ...] = ()
    user: str = ""
    key_prefix: str = ""
    read_mode: str = ""

    @property
    def host(self) -> str:
        """Valid only after expansion and not for an adapter, as `port` is."""
        return parse_address(self.address)[0]

    @property
    def port(self) -> int:
        return parse_address(self.address)[1]


class EachTemplate(msgspec.Struct, frozen=True):
    """The definition of a placeholder `{each.NAME}`.

    `text` is expanded once for each server of the group, and the results are joined with `separator`.
    """

    text: str
    separator: str = ","


class Action(msgspec.Struct, frozen=True, kw_only=True):
    """A command that runs on request for one server.

    Attributes:
        effect: "retire", "rejoin", "damage" or "".
        undo: The name of the action that reverses this one, or "".
        extra_args: What a "rejoin" appends to the server's command.
        needs_pid: Whether `command` contains `{pid}`.
        is_maintenance: Whether it changes nothing that a client may notice (`effect = "maintain"`).
    """

    command: tuple[str, ...] = ()
    effect: str = ""
    undo: str = ""
    extra_args: tuple[str, ...] = ()
    timeout_us: Micros = 0
    needs_pid: bool = False
    is_maintenance: bool = False


class Server(msgspec.Struct, frozen=True, kw_only=True):
    """One server process or setup step. The keys `extends`, `extra_args` and `count` have already been applied.

    Attributes:
        node: The ID in commands and events: n1, n2 … in file order. For a setup step, it is "setup-NAME".
        name: The server's name, such as "etcd2".
        group: The NAME of its `[server.NAME]` table.
        index: Its position in the group, from 1.
        files: The contents of the files to write before the first start, by path relative to the data directory.
        host, attached_port: Where an attached server listens. Its one port is named "client". For any other server,
            `attached_port` is 0.
        is_on_localhost: Whether its `address` key says localhost, which can mean 127.0.0.1 or ::1.
        proxy_port: The fixed number of the proxy port of `client_port`, or 0 for a free one.
        password: The password of its workload client, and the value of `{password}`.
        passwords: All of the file's passwords, and each `{env.NAME}` that is no setting. Set by expansion.
        masked: The texts to mask in its command line and its output: those, and the file's tokens (see `tokens`).
        init: The command that prepares an empty data directory, before `command` runs.
        cwd: The directory in which `init` and `command` run, or "" for faultline's own.
        aliases: Its lower-case name, ID, ports and addresses, unless another server shares them. Set by expansion.
        path: Glob patterns for the directories to append to PATH.
        user: The account that runs `init` and `command` if faultline runs as root.
        stop_signal: The name of the signal that shuts the server down gracefully, or "" if the file names none.
        depends_on: The IDs of the servers that must be ready, and the setup steps that must have succeeded, before
            this one starts.
        ports: The names of the ports to allocate.
        proxied: The names of the ports that get a proxy in front of them, to inject network faults.
        each: The templates for `{each.NAME}` placeholders, by NAME.
        ready: The readiness probe. None if the server has no ports; it is then ready as soon as it has started.
        role: The probe that reports whether the server is a leader, if any.
        members: The probe that reports which peers the server suspects, if any.
        is_leader_only: Whether the workload uses this server only while it is a leader (`target = "leader"`).
        needs_majority: Whether it can lead only while it reaches a majority (`role.majority`).
        is_majority_guessed: Whether `needs_majority` is only a guess.
        address: The HOST:PORT at which applications connect, or "" if the server has no ports.
        install: How to install the program, for the error that reports it missing.
        has_disk_faults: Whether its syncs can be delayed or made to fail.
        disk_bytes: The size of the volume that holds its data directory, or 0 if it has no volume.
        on_exit: What follows if it exits on its own: "fail", "restart" or "finish".
        is_driver: Whether it only uses the application. It runs during the work, and random faults never stop it.
        is_suite: Whether it is a test suite: a driver that runs once, and whose own requests `faultline app` spares.
        url: The template of `{NAME.url}`, if it has a preset.
        is_optional: Whether the application may do without it: without the requests to it, and without its own.
        optional_requests: The patterns of those requests to it that the application may do without.
        expected_statuses: Its responses that are correct even if they last, such as "429" or "302 to /login".
    """

    node: NodeId
    name: str
    group: str
    index: int = 1
    command: tuple[str, ...]
    env: dict[str, str] = {}
    files: dict[str, str] = {}
    each: dict[str, EachTemplate] = {}
    depends_on: tuple[NodeId, ...] = ()
    ports: tuple[str, ...] = ()
    proxied: tuple[str, ...] = ()
    ready: Probe | None = None
    role: Probe | None = None
    members: MembersProbe | None = None
    client: Client | None = None
    is_leader_only: bool = False
    needs_majority: bool = False
    is_majority_guessed: bool = False
    address: str = ""
    install: str = ""
    init: tuple[str, ...] = ()
    path: tuple[str, ...] = ()
    user: str = ""
    stop_signal: str = ""
    is_setup: bool = False
    host: str = LOOPBACK
    attached_port: int = 0
    proxy_port: int = 0
    password: str = ""
    masked: tuple[str, ...] = ()
    is_on_localhost: bool = False
    has_disk_faults: bool = False
    disk_bytes: int = 0
    actions: dict[str, Action] = {}
    cwd: str = ""
    aliases: tuple[str, ...] = ()
    on_exit: str = "fail"
    passwords: tuple[str, ...] = ()
    is_driver: bool = False
    url: str = ""
    is_suite: bool = False
    is_optional: bool = False
    optional_requests: tuple[str, ...] = ()
    expected_statuses: tuple[str, ...] = ()

    def locate(self, program: str) -> str:
        """Return the path of the program of `init` or `command`, or its bare name if it must be found on PATH."""
        is_relative = "/" in program and not program.startswith(("/", "{"))
        return f"{self.cwd}/{program.removeprefix('./')}" if self.cwd and is_relative else program

    def is_finished_by(self, exit_code: int | None) -> bool:
        """Return whether it stays down after this exit of its own, without failing the run."""
        return exit_code == 0 and (self.on_exit == "finish" or (self.is_driver and self.on_exit == "fail"))

    def has_reached_time_limit(self, exit_code: int | None) -> bool:
        """Return whether this exit only ends one round of a driver such as `timeout 3 LOAD`."""
        return self.is_driver and self.on_exit == "restart" and exit_code == _TIMEOUT_EXIT_CODE

    @property
    def is_awaited(self) -> bool:
        """Whether the checks wait for it to finish."""
        return self.is_driver and self.on_exit == "finish"

    @property
    def is_attached(self) -> bool:
        return bool(self.attached_port)

    @property
    def client_port(self) -> str:
        """The name of the port for applications: "client", or else the first port, or "" if there is none."""
        return "client" if "client" in self.ports else next(iter(self.ports), "")

    @property
    def table(self) -> str:
        """The dotted name of its table, such as "server.etcd"."""
        return f"{'setup' if self.is_setup else 'server'}.{self.group}"


class Check(Server, frozen=True, kw_only=True):
    """A command that fails if it prints anything, or exits with an error. Its `node` is "check-NAME".

    Attributes:
        within_us: How long it may take to become true, if it `has_within`. Otherwise it gets the time to recover.
        runs_first: Whether it must also pass before the work begins (`precheck`).
    """

    within_us: Micros = 0
    runs_first: bool = True
    has_within: bool = False

    @property
    def table(self) -> str:
        return f"check.{self.group}"


class ExploreOptions(msgspec.Struct, frozen=True, kw_only=True):
    """What the seeds of `sim --explore` choose from.

    Attributes:
        params: The values of each parameter that the user has not set.
        costly_actions: Those that a seed runs only once.
        milestones: The regular expressions for the log lines to count, by their name in the report.
    """

    workloads: tuple[str, ...] = ()
    params: dict[str, tuple[str, ...]] = {}
    costly_actions: tuple[str, ...] = ()
    milestones: dict[str, str] = {}


class ServerFile(msgspec.Struct, frozen=True, kw_only=True):
    """A validated server file, whose dependencies have no cycle.

    Attributes:
        path: The name that messages use.
        constants: The values of the placeholders that are known before the run, such as `dir` and `param.NAME`.
        names_workload: Whether `workload` is in the file, and not just the default.
        ready_timeout_us: How long a server or setup step may take to start, or 0 for the default.
        time_to_recover_us: How long the system may take to work again after the last fault, or 0 for the default.
        allow_other_users: Whether the proxies also relay the processes of this machine's other users.
        has_private_networks: Whether each server that faultline starts has a network of its own.
        fallback_reason: Why the private networks and volumes that the file asks for were turned off, or "".
        keeps_request_values: Whether the requests of an application are stored with their values, or only as shapes.
        shielded_nodes: The servers that get a network of their own only to keep other users away from their ports.
        socket_nodes: The servers that listen on a socket file for that purpose (see `postgres_sockets`).
    """

    path: str
    workload: str = "lin-kv"
    servers: tuple[Server, ...]
    setups: tuple[Server, ...] = ()
    constants: dict[str, str] = {}
    names_workload: bool = False
    ready_timeout_us: Micros = 0
    allow_other_users: bool = False
    has_private_networks: bool = False
    fallback_reason: str = ""
    explore: ExploreOptions = ExploreOptions()
    checks: tuple[Check, ...] = ()
    keeps_request_values: bool = True
    time_to_recover_us: Micros = 0
    shielded_nodes: tuple[NodeId, ...] = ()
    socket_nodes: tuple[NodeId, ...] = ()

    @property
    def longest_within_us(self) -> Micros:
        return max((check.within_us for check in self.checks), default=0)

    @property
    def variables(self) -> dict[str, str]:
        """The value of each `{env.NAME}` that the file uses, by NAME."""
        return {name.removeprefix("env."): value for name, value in self.constants.items() if name.startswith("env.")}

    @property
    def is_application(self) -> bool:
        return bool(self.checks) or any(server.is_driver for server in self.servers)

    @property
    def needs_namespaces(self) -> bool:
        has_volumes = any(server.disk_bytes for server in self.servers)
        return self.has_private_networks or has_volumes or bool(self.shielded_nodes)

    @property
    def private_nodes(self) -> tuple[NodeId, ...]:
        """The servers that have a network of their own."""
        if self.has_private_networks:
            return tuple(server.node for server in self.servers if not server.is_attached)
        return self.shielded_nodes

    @property
    def programs(self) -> tuple[Server, ...]:
        return (*self.servers, *self.setups, *self.checks)

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return tuple(server.node for server in self.servers)

    @property
    def actions(self) -> dict[str, Action]:
        return {name: action for server in self.servers for name, action in server.actions.items()}

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(server.name for server in self.servers)


class Allocation(msgspec.Struct, frozen=True, kw_only=True):
    """The resources of one server: its data directory, and the numbers of its ports and proxy ports by port name."""

    data_dir: str
    ports: dict[str, int] = {}
    proxy_ports: dict[str, int] = {}
