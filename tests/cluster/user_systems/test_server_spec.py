"""Building a lab's specification from a server file."""

import socket
import sys
from pathlib import Path

import pytest

from cluster.commands.grammar import parse
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.valkey import find_embedded_valkey
from cluster.runtime.platform import namespaces
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems import server_spec
from cluster.user_systems.server_spec import build_server_spec, dialect_of

SERVER = f'[server.db]\ncommand = ["{sys.executable}"]\nports = ["client"]\n'
CLIENT = 'client = "redis://127.0.0.1:{client}"\n'


@pytest.fixture
def build(tmp_path):
    def build_from_text(text, **options):
        path = tmp_path / "db.toml"
        path.write_text(text)
        return build_server_spec(str(path), **options)

    return build_from_text


@pytest.mark.parametrize(
    ("text", "workload", "expected"),
    [
        (SERVER + CLIENT, None, "lin-kv"),
        (SERVER + CLIENT, "none", ""),
        (SERVER, None, ""),
        ('workload = "none"\n' + SERVER + CLIENT, None, ""),
        ('workload = "none"\n' + SERVER + CLIENT, "lin-kv", "lin-kv"),
    ],
)
def test_workload_needs_a_client(build, text, workload, expected):
    spec = build(text, workload=workload)
    assert (spec.user_nodes.workload, bool(spec.workload_rate)) == (expected, bool(expected))


@pytest.mark.parametrize(
    ("text", "workload"),
    [
        (SERVER, "lin-kv"),
        (SERVER + CLIENT, "g-set"),
        (SERVER + CLIENT, "linkv"),
        (SERVER.replace('"client"', '"a","b","c","d"') + "count = 32", None),
    ],
)
def test_impossible_lab_is_a_usage_error(build, text, workload):
    with pytest.raises(UsageError):
        build(text, workload=workload)


@pytest.mark.parametrize(
    ("client", "setting", "expected"),
    [("redis", "", False), ("redis", "majority = true", True), ("etcd", "", True), ("etcd", "majority = false", False)],
)
def test_etcd_client_implies_a_majority(build, client, setting, expected):
    role = '[server.db.role]\ntcp = "127.0.0.1:{client}"\nleader = "yes"\n'
    spec = build(SERVER + CLIENT.replace("redis", client) + role + setting, workload="none")
    assert spec.user_nodes.servers.servers[0].needs_majority is expected


@pytest.mark.parametrize(
    ("count", "keys", "expected"),
    [
        (3, "term = 'term (.+)'", True),
        (3, "", False),
        (2, "term = 'term (.+)'", False),
        (3, "term = 'TimeLineID: (.+)'", False),
        (3, "term = 'term (.+)'\nshard = 'slot (.+)'", False),
        (3, "term = 'term (.+)'\nmajority = false", False),
    ],
)
def test_terms_of_elections_imply_a_majority(build, count, keys, expected):
    role = '[server.db.role]\ntcp = "127.0.0.1:{client}"\nleader = "yes"\n'
    spec = build(f"{SERVER}count = {count}\n{role}{keys}\n{SERVER.replace('server.db', 'server.app')}", workload="none")
    assert [server.needs_majority for server in spec.user_nodes.servers.servers] == [expected] * count + [False]


def test_names_of_servers_and_groups_are_targets(build):
    dialect = dialect_of(build(SERVER + "count = 3"))
    assert (parse("pause DB2", dialect).targets, parse("pause db", dialect).targets) == (("n2",), ("n1", "n2", "n3"))


def test_embedded_valkey_replaces_only_a_missing_redis(build, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    text = '[server.db]\ncommand = ["redis-server", "--port", "0"]'
    assert build(text).user_nodes.servers.servers[0].command == (find_embedded_valkey(), "--port", "0")
    (tmp_path / "redis-server").touch(mode=0o700)
    assert build(text).user_nodes.servers.servers[0].command[0] == "redis-server"
    with pytest.raises(EnvironmentFailed):
        build(text.replace("redis-server", "etcd"))


# Building a specification neither resolves nor contacts an external address.
@pytest.mark.parametrize("address", ["192.0.2.1:5432", "[2001:db8::1]:5432", "db.invalid:5432", "0.0.0.0:5432"])
def test_external_address_needs_permission(address):
    with pytest.raises(UsageError, match="--allow-external"):
        build_server_spec(address)
    (server,) = build_server_spec(address, allow_external=True).user_nodes.servers.servers
    assert (server.host, server.attached_port) == (address.removesuffix(":5432").strip("[]"), 5432)


@pytest.mark.parametrize(
    ("argument", "name", "host"),
    [
        ("127.0.0.1:5432", "db", "127.0.0.1"),
        ("cache=127.0.0.2:5432", "cache", "127.0.0.2"),
        ("[::1]:5432", "db", "::1"),
    ],
)
def test_loopback_address_needs_no_file_and_runs_no_workload(argument, name, host):
    options = build_server_spec(argument).user_nodes
    assert (options.servers.names, options.servers.servers[0].host, options.workload) == ((name,), host, "")


def test_workload_writes_to_a_running_server_only_on_request(tmp_path):
    path = tmp_path / "running.toml"
    table = '[server.db]\naddress = "127.0.0.1:6379"\nclient = "redis://127.0.0.1:{client}"'
    path.write_text(table)
    with pytest.raises(UsageError, match="would write to db"):
        build_server_spec(str(path))
    assert build_server_spec(str(path), workload="none").user_nodes.workload == ""
    assert build_server_spec(str(path), workload="lin-kv").user_nodes.workload == "lin-kv"
    path.write_text(f'workload = "lin-kv"\n{table}')
    assert build_server_spec(str(path)).user_nodes.workload == "lin-kv"


def test_nemesis_does_not_signal_a_running_server():
    with pytest.raises(UsageError, match="cannot pause or kill db"):
        build_server_spec("127.0.0.1:5432", options=UserNodeOptions(command=(), nemesis=("kill",)))


def test_fixed_proxy_port_must_be_free_and_differ_from_the_servers():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        with pytest.raises(EnvironmentFailed, match=f"port {port} is in use"):
            build_server_spec("127.0.0.1:1", proxy_ports={"": port})
        with pytest.raises(EnvironmentFailed, match=f"port {port} is in use"):
            build_server_spec("127.0.0.1:1", proxy_port=port)
        with pytest.raises(UsageError, match="not both"):
            build_server_spec("127.0.0.1:1", proxy_port=port, proxy_ports={"db": port})
        with pytest.raises(UsageError, match="its own port"):
            build_server_spec(f"localhost:{port}", proxy_ports={"db": port})


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        ("DB=127.0.0.1:7", "db=127.0.0.1:7"),
        ("cache=redis://:hunter2@127.0.0.1:7/0", "cache=127.0.0.1:7"),
        ("redis://app:x@hunter2@[::1]", "db=[::1]:6379"),
        ("postgresql+psycopg://127.0.0.1/shop?password=hunter2", "db=127.0.0.1:5432"),
        ("jdbc:mysql://127.0.0.1:7/shop", "db=127.0.0.1:7"),
    ],
)
def test_only_the_host_and_port_of_a_url_are_kept(argument, expected):
    spec = build_server_spec(argument)
    (server,) = spec.user_nodes.servers.servers
    assert f"{server.name}={server.address.format(client=server.attached_port)}" == expected
    assert "hunter2" not in repr(spec)


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        (["db=redis://:hunter2@db.invalid"], "--allow-external"),
        (["db=redis://hunter2:1/x@127.0.0.1"], "percent-encode"),
        (["db=redis://app:hunter2"], "invalid address"),
        (["app:hunter2@127.0.0.1:7"], "invalid address"),
        (["db=user=app password=hunter2"], "invalid address"),
        (["db=70000"], "invalid address"),
        (["db=other://:hunter2@127.0.0.1"], "needs a port"),
        (["db=postgres://:hunter2@/shop"], "one TCP host"),
        (["db=postgres://127.0.0.1/shop?port=7"], "one TCP host"),
        (["db=mongodb://127.0.0.1:7,127.0.0.1:8"], "one TCP host"),
        (["127.0.0.1:7", "DB=127.0.0.1:8"], "two servers"),
        (["lab.toml", "redis://:hunter2@127.0.0.1"], "argument 1"),
        ([], "no server"),
    ],
)
def test_invalid_address_is_rejected_without_its_password(arguments, cause):
    with pytest.raises(UsageError, match=cause) as raised:
        build_server_spec(arguments)
    assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize("argument", ["db={}", ":{}", "localhost:{}", "redis://LOCALHOST:{}/0"])
@pytest.mark.parametrize(("host", "family"), [("127.0.0.1", socket.AF_INET), ("::1", socket.AF_INET6)])
def test_localhost_is_the_loopback_address_on_which_the_server_listens(refused_port, argument, host, family):
    try:
        listener = socket.create_server((host, refused_port if host == "::1" else 0), family=family)
    except OSError:
        pytest.skip(f"this machine cannot listen on {host}")
    with listener:
        (server,) = build_server_spec(argument.format(listener.getsockname()[1])).user_nodes.servers.servers
    assert server.host == host
    assert host in server.ready.url


def test_other_users_are_allowed_only_on_request(build):
    specs = [build(SERVER), build(SERVER, allow_other_users=True), build(f"allow_other_users = true\n{SERVER}")]
    assert [spec.user_nodes.servers.allow_other_users for spec in specs] == [False, True, True]


PRESET_CHANGES = {
    "preset": "",
    "no-proxy": "proxied = []",
    "more-ports": 'ports = ["client", "metrics"]',
    "default-auth": 'init = ["initdb", "{data}/pg"]',
    "tls": 'extra_args = ["-c", "ssl=on"]',
    "default-auth-tls": 'init = ["initdb", "{data}/pg"]\nextra_args = ["-c", "ssl=on"]',
    "wrapper": 'command = ["sh", "-c", "exec postgres -D {data}/pg -p {client}"]',
}


@pytest.fixture
def build_postgres(build, monkeypatch):
    """Return the servers of an example or a changed preset, on a machine that lacks namespaces for `reason`."""
    monkeypatch.delenv(server_spec.TRUST_VARIABLE)
    monkeypatch.setattr(server_spec, "require_programs", lambda _file: None)

    def build_named(name, reason="namespaces exist only on Linux", **options):
        monkeypatch.setattr(namespaces, "explain_unavailable", lambda: reason)
        if name in PRESET_CHANGES:
            text = f'[server.db]\npreset = "postgres"\n{PRESET_CHANGES[name]}'
        else:
            text = (Path(server_spec.__file__).parents[1] / f"examples/{name}.toml").read_text()
        return build(text, **options).user_nodes.servers

    return build_named


@pytest.mark.parametrize("name", ["preset", "no-proxy", "more-ports", "default-auth", "postgres"])
def test_postgres_without_a_private_network_moves_to_a_socket_file(build_postgres, name):
    file = build_postgres(name)
    assert (file.private_nodes, file.socket_nodes, file.servers[0].proxied) == ((), ("n1",), ("client",))
    assert build_postgres(name, allow_other_users=True).socket_nodes == ()
    file = build_postgres(name, reason="")
    assert (file.private_nodes, file.socket_nodes) == (("n1",), ())


@pytest.mark.parametrize("name", ["tls", "default-auth-tls", "wrapper", "postgres-drill", "patroni", "patroni-drill"])
def test_postgres_that_cannot_be_protected_needs_consent(build_postgres, monkeypatch, name):
    with pytest.raises(EnvironmentFailed, match=r"could run programs through .* set FAULTLINE_TRUST_ACCOUNTS=1"):
        build_postgres(name)
    assert build_postgres(name, reason="").private_nodes
    assert build_postgres(name, allow_other_users=True).socket_nodes == ()
    monkeypatch.setenv(server_spec.TRUST_VARIABLE, "1")
    file = build_postgres(name)
    assert (file.socket_nodes, file.allow_other_users) == ((), False)
