"""The startup configuration of a lab and of its processes, and the supervisor's report on whether the lab started.

The UI process passes a `LabSpec` to the supervisor, which responds with `StartupSucceeded` or `StartupFailed`. The
supervisor passes a `NodeSpec` to each node, and a `WorkloadSpec` to each workload client.

Where a field has `name=`, that name appears only in the serialized form. Python code uses the attribute name.
"""

import msgspec

from cluster.commands.places import NO_PLACES, Places
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.policy import ClientPolicy, Policy
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.server_file.model import ServerFile
from cluster.telemetry.applications.activity import Baseline


class NodeSpec(msgspec.Struct, frozen=True):
    """The configuration of a node process. `secret` authenticates the peers and clients of this run."""

    node: NodeId
    epoch: int  # the start number: incremented for each process started for this node
    # Every node -> its port on 127.0.0.1 (TCP: peers and clients; UDP: gossip).
    ports: dict[NodeId, int] = msgspec.field(name="members")
    voters: tuple[NodeId, ...]
    policy: Policy  # without the node's own settings, which are in `places`
    secret: bytes
    data_dir: str  # this node's own directory
    control_path: str  # the supervisor's Unix socket
    seed: int
    state_interval_us: Micros
    plan: FaultPlan = FaultPlan()  # faults already in force when the process starts
    niceness: int = 5  # nodes yield the CPU to the dashboard; headless runs do not need this
    clock_path: str = ""  # the shared `lab_clock` file; "" for the machine's clock
    tracing: bool = msgspec.field(default=False, name="turns")  # record the debugger's trace from startup
    reports_heartbeats: bool = False  # fill `NodeState.heartbeats`, which only the φ chart needs
    # The nodes to leave out of gossip. They keep their ports, because an outdated Raft configuration can name them.
    forgotten: tuple[NodeId, ...] = ()
    places: Places = NO_PLACES


class WorkloadSpec(msgspec.Struct, frozen=True):
    """The configuration of a workload client. `rate` is its operations per second; at 0 it waits for `SetRate`."""

    name: str = msgspec.field(name="client")  # "c1"…
    ports: dict[NodeId, int] = msgspec.field(name="members")
    voters: tuple[NodeId, ...]
    secret: bytes
    control_path: str
    seed: int
    rate: float
    timeout_us: Micros = 1_000_000
    # Incremented when the `reset` command restarts the client, so that the client reuses no written value and no
    # `HistoryLine.process` number.
    incarnation: int = 0
    client_count: int = msgspec.field(default=4, name="clients")  # the number of clients that share the load
    policy: ClientPolicy = ClientPolicy()
    clock_path: str = ""  # as in `NodeSpec`
    resends_commands: bool = True  # as in `LabSpec`


# The largest `LabSpec.seed`. Node seeds are derived from it by multiplication, and must fit in 64 bits.
SEED_MAX = 2**32 - 1


class UserNodeOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The options of `faultline own`, which tests a user's program or real servers. See `docs/reference/own.md`."""

    command: tuple[bytes, ...]  # the program and its arguments, in the file system's encoding
    workload: str = "lin-kv"  # "": no workload clients, which is valid only with `servers`
    python_path: bytes = b""  # the user's PYTHONPATH, which faultline overrides for its own processes
    log_dir: str = ""  # for the nodes' stderr; "": temporary, in the run directory
    # The run's length on the lab's clock, which the user can freeze or slow down; 0: run until the `finish` command.
    duration_us: Micros = msgspec.field(default=0, name="for_us")
    latency_us: Micros = 0
    latency_distribution: str = "constant"
    topology: str = "grid"
    availability: float = 0.0  # the required ratio of successful operations
    consistency: tuple[str, ...] = ()
    key_count: int = 0  # 0: the workload's default
    max_txn_length: int = 4
    max_writes_per_key: int = 0  # 0: the workload's default
    leader_type: str = ""  # the message type that only a leader sends; "": any spelling of append_entries
    leader_field: str = "term"  # the field of that message that holds the leader's term
    nemesis: tuple[str, ...] = ()  # the kinds of fault to inject at random
    nemesis_interval_us: Micros = 0  # 0: each fault lasts 8 s, followed by 3 s without faults
    init_timeout_us: Micros = 10_000_000  # the time limit for each node to become ready
    servers: ServerFile | None = None  # the servers, such as etcd, to run instead of `command`
    allows_external: bool = False  # servers may listen on addresses other than loopback
    is_strict: bool = False  # a warning fails the run
    first_fault_max_us: Micros = 0  # the longest wait for the nemesis's first fault; 0: no limit
    is_ordered: bool = False  # each link between nodes delivers its messages in order, and at most once
    invariant_files: tuple[str, ...] = ()  # of `own --invariant`; a simulation ignores those of a stored setup
    # Whether `cas` is optional, and the final reads may take `init_timeout_us`. Message nodes keep Maelstrom's rules,
    # and so do the servers in an older repro.
    has_server_rules: bool = False
    # Whether the run is a cell of `faultline app`. Its fault then stops the test suites, and excuses a driver's exit.
    is_cell: bool = False
    baseline: Baseline | None = None  # with which a cell is compared
    restarts_drivers: bool = True  # if not, a driver stays down once a cell's fault has made it exit
    keeps_stopped: bool = False  # whether `finish` leaves a stopped server down, since that may be a drill's repair
    # Whether the rules know a standby, a driver under `timeout`, a driver that nobody calls, and the operations of one
    # path. Those of a repro up to format 13 do not, so that its run strikes and ends when it did.
    has_refined_recovery: bool = False
    recovery_min_us: Micros = 0  # the system gets at least this long to recover, unless the next is set
    time_to_recover_us: Micros = 0  # from the server file; 0: see `allow_recovery_us`
    # Whether the run waits to see each kind of work resume, and repeats a failing check meanwhile. A drill's trainee is
    # not kept waiting for that, and a repro up to format 14 ends when it did.
    observes_recovery: bool = False
    opening_fault: str = ""  # an aimed fault that a live lab arms before its drivers can send their first request


class LabSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of a lab. Zero and empty values select a default."""

    nodes: int = 5  # 0: the number of nodes in an existing data directory, or 5 for a new one
    voters: int = 0  # 0: min(nodes, 5)
    # Node names, from an existing data directory.
    node_names: tuple[NodeId, ...] = msgspec.field(default=(), name="members")
    # The cluster's first voters, from an existing data directory.
    initial_voters: tuple[NodeId, ...] = msgspec.field(default=(), name="founders")
    seed: int | None = None  # None: random; 0 is a valid seed
    profile: str = ""  # "demo" | "lan" | "wan"; "": the one that suits `zones`, which is "demo" if there are none
    policy: Policy | None = None  # overrides the profile's policy
    # The bugs to inject, each named after the policy field that enables it.
    injected_bugs: tuple[str, ...] = msgspec.field(default=(), name="mistakes")
    keep: bool = False  # keep running after the last operator detaches
    record: str = ""  # the file for the recording; "": none
    fallback_record: str = ""  # used without `record`; it is smaller, and its errors are not the run's warnings
    history: str = ""  # JSONL client history file; "": temporary, in the run directory
    data_dir: str = ""  # persistent node directories; "": temporary, in the run directory
    base_port: int = 0  # nodes use this port and the following; 0: free ones
    workload_rate: float = 40.0  # operations per second of all clients together
    clients: int = 4  # a lab with zones has more: see `profiles.count_clients`
    run_base: str = ""  # where run directories are made; "": the user's runtime directory
    preloads: tuple[str, ...] = ("cluster.lab.node.process", "cluster.lab.workload.process")  # imported before forking
    # Record the debugger's trace from startup, as the command `messages on` does.
    tracing: bool = msgspec.field(default=False, name="turns")
    node_entry: str = "cluster.lab.node.process:run"
    client_entry: str = "cluster.lab.workload.process:run"
    tuning: tuple[tuple[str, str], ...] = ()  # the (parameter, value) pairs of `--set`, applied after the profile
    # Run a user's nodes, named in `node_names`, instead of the built-in ones.
    user_nodes: UserNodeOptions | None = msgspec.field(default=None, name="own")
    # Trace for the dashboard's `W` key, unless the lab is large or busy. Unlike `tracing`, this is not recorded.
    rolling_trace: bool = False
    resends_commands: bool = True  # resend a `put` or `get` after an attempt whose outcome is unknown
    zones: Zones = NO_ZONES  # if there are any, each node is in one


class StartupSucceeded(msgspec.Struct, frozen=True, array_like=True, tag="opened"):
    """The supervisor's only output on a successful start. The UI process attaches to the lab at `run_dir`."""

    run_dir: str
    pid: int


class StartupFailed(msgspec.Struct, frozen=True, array_like=True, tag="not-opened"):
    """The supervisor's output when the user's configuration or the environment prevents the start."""

    reason: str = msgspec.field(name="why")
    is_usage_error: bool = msgspec.field(name="usage")
