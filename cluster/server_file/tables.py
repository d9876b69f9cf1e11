"""The keys of a server file and their types. docs/reference/server-files.md describes what they mean."""

import msgspec

Word = str | int  # a value that is passed to a program, such as one command-line argument


class _ProbeTable(msgspec.Struct, frozen=True):
    tcp: str | None = None
    send: str | None = None
    http: str | None = None
    post: str | None = None
    command: tuple[Word, ...] | None = None


class ReadyTable(_ProbeTable, frozen=True):
    expect: str = ""


class RoleTable(_ProbeTable, frozen=True):
    leader: str = ""
    follower: str = ""
    term: str = ""
    shard: str = ""
    majority: bool | None = None


class MembersTable(_ProbeTable, frozen=True):
    peer: str = ""
    alive: str = ""
    suspect: str = ""
    failed: str = ""
    level: str = ""
    missing: str = "unknown"
    end: str = ""
    id: Word = ""


class EachTable(msgspec.Struct, frozen=True):
    template: str
    separator: str = ","


class ActionTable(msgspec.Struct, frozen=True):
    command: tuple[Word, ...] = ()
    effect: str = ""
    undo: str = ""
    extra_args: tuple[Word, ...] = ()
    timeout: str = ""


class _ProgramTable(msgspec.Struct, frozen=True):
    command: tuple[Word, ...] = ()
    cwd: str = ""
    env: dict[str, Word] = {}
    install: str = ""
    path: tuple[str, ...] = ()


class CheckTable(_ProgramTable, frozen=True):
    within: str = ""
    precheck: bool = True


class SetupTable(_ProgramTable, frozen=True):
    file: dict[str, str] = {}
    user: str = ""
    depends_on: tuple[Word, ...] = ()


class ServerTable(SetupTable, frozen=True):
    address: str = ""
    proxy_port: Word = 0
    password: str = ""
    init: tuple[Word, ...] = ()
    stop: str = ""
    on_exit: str = "fail"
    driver: bool = False
    suite: bool = False
    optional: bool | tuple[str, ...] = False
    expect_status: tuple[Word, ...] = ()
    extends: str | None = None
    preset: str = ""
    extra_args: tuple[Word, ...] = ()
    count: Word = 1
    ports: tuple[Word, ...] = ()
    proxied: tuple[Word, ...] = ()
    each: dict[str, str | EachTable] = {}
    ready: ReadyTable | None = None
    role: RoleTable | None = None
    members: MembersTable | None = None
    client: str | tuple[Word, ...] = ""
    target: str = "any"
    disk_faults: bool = False
    disk_size: str = ""
    action: dict[str, ActionTable] = {}


class ExploreTable(msgspec.Struct, frozen=True):
    workloads: tuple[str, ...] = ()
    param: dict[str, tuple[str | int | float | bool, ...]] = {}
    costly_actions: tuple[str, ...] = ()
    milestone: dict[str, str] = {}


class FileTable(msgspec.Struct, frozen=True):
    server: dict[str, ServerTable]
    setup: dict[str, SetupTable] = {}
    check: dict[str, CheckTable] = {}
    param: dict[str, str | int | float | bool] = {}
    explore: ExploreTable = ExploreTable()
    allow_other_users: bool = False
    request_values: bool = True
    network: str = "proxies"
    ready_timeout: str = ""
    time_to_recover: str = ""
    workload: str = "lin-kv"
