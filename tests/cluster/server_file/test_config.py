"""Parsing, validation and placeholder expansion of server files."""

import re
from pathlib import Path

import msgspec
import pytest

import cluster
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.config import parse_server_file
from cluster.server_file.errors import ServerFileError
from cluster.server_file.host import read_host_values, with_search_path
from cluster.server_file.loading import load_server_file, require_programs
from cluster.server_file.model import Allocation, Probe, ServerFile
from cluster.server_file.placeholders import expand_servers
from cluster.server_file.tables import ServerTable
from cluster.user_systems.workloads import WORKLOADS

EXAMPLES = Path(cluster.__file__).parent / "examples"
DB = '[server.db]\ncommand = ["db"]\nports = ["client", "peer"]\nproxied = ["peer"]\n'


def parse(text):
    return parse_server_file(text, "lab.toml", WORKLOADS, host=read_host_values("lab.toml"))


def expand(file):
    """Give server N the directory /dN, the ports N000, N001 … and the proxy ports N500, N501 …"""
    allocations = {
        server.node: Allocation(
            data_dir=f"/d{number}",
            ports={name: number * 1000 + index for index, name in enumerate(server.ports)},
            proxy_ports={name: number * 1000 + 500 + index for index, name in enumerate(server.proxied)},
        )
        for number, server in enumerate(file.programs, 1)
    }
    return expand_servers(file, allocations, "run.7")


def test_etcd_members_advertise_their_proxies():
    servers = expand(load_server_file(str(EXAMPLES / "etcd.toml"), WORKLOADS))
    second = servers[1]
    assert [(server.node, server.name) for server in servers] == [("n1", "etcd1"), ("n2", "etcd2"), ("n3", "etcd3")]
    members = ",".join(f"etcd{number}=http://127.0.0.1:{number}500" for number in (1, 2, 3))
    assert {f"--initial-cluster={members}", "--data-dir=/d2", "--initial-cluster-token=run.7"} <= {*second.command}
    assert (second.role.port, second.role.path, second.role.payload) == (2001, "/v3/maintenance/status", "{}")
    assert (second.client.kind, second.client.port, second.address) == ("etcd", 2001, "127.0.0.1:2001")


@pytest.mark.parametrize("space", ["", " "])
def test_etcd_role_patterns_identify_only_the_leader(space):
    role = expand(load_server_file(str(EXAMPLES / "etcd.toml"), WORKLOADS))[0].role
    status = '{"header":{"member_id":"71","raft_term":"4"},"leader":"%s","raftTerm":"4"}'.replace(",", f",{space}")
    assert re.search(role.leader, status % "71")
    assert not re.search(role.leader, status % "712")
    assert re.search(role.term, status)[1] == "4"


def test_redis_replica_inherits_and_sentinels_wait_for_both():
    primary, replica, sentinel, *_ = expand(load_server_file(str(EXAMPLES / "redis.toml"), WORKLOADS))
    assert replica.command[:3] == ("redis-server", "--port", "2000")
    assert replica.command[len(primary.command) :] == ("--replicaof", "127.0.0.1", "1500")
    assert replica.is_leader_only
    assert (sentinel.depends_on, sentinel.address, sentinel.client) == (("n1", "n2"), "127.0.0.1:3000", None)
    assert "monitor main 127.0.0.1 1500 2\n" in sentinel.files["sentinel.conf"]


def test_file_survives_serialization():
    file = load_server_file(str(EXAMPLES / "etcd.toml"), WORKLOADS)
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(file), type=ServerFile) == file


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_byte_order_mark_and_crlf_do_not_change_the_servers(tmp_path, encoding):
    original = EXAMPLES / "redis.toml"
    (tmp_path / "redis.toml").write_bytes(original.read_text().replace("\n", "\r\n").encode(encoding))
    servers = load_server_file(str(tmp_path / "redis.toml"), WORKLOADS).servers
    assert servers == load_server_file(str(original), WORKLOADS).servers


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ('{"a":{"port":{client}}}', '{"a":{"port":1000}}'),
        ("{} a{2,3} { name } {", "{} a{2,3} { name } {"),
        ("${{HOME}} {{name}} {name}", "${HOME} {name} db"),
        ("{{{name}}}", "{{name}}"),
        ("{index} {db.peer} {db.peer.proxy}", "1 1001 1500"),
    ],
)
def test_only_names_in_braces_are_placeholders(template, expected):
    assert expand(parse(f"{DB}file.conf = '{template}'"))[0].files == {"conf": expected}


def test_placeholder_in_a_regular_expression_matches_literally():
    ready = expand(parse(DB + 'ready = { tcp = "localhost:{client}", expect = "{run_id}" }'))[0].ready
    assert re.search(ready.expect, "run.7")
    assert not re.search(ready.expect, "run-7")


def test_each_template_has_a_separator_and_is_visible_to_other_servers():
    text = DB + 'count = 2\neach.peer = { template = "{index}={peer.proxy}{{x}}", separator = " " }\n'
    app = expand(parse(text + '[server.app]\ncommand = ["app", "{db.each.peer}", 5]'))[2]
    assert app.command == ("app", "1=1500{x} 2=2500{x}", "5")
    assert (app.ready, app.address) == (None, "")


RAFT = '[server.raft]\ncount = 3\nports = ["peer"]\neach.peer = "{index0}={peer}"\n'


@pytest.mark.parametrize(
    ("argument", "expanded"),
    [
        ("{index0}", ("1",)),
        ("--peers={others.peer}", ("--peers=0=1000,2=3000",)),
        ("{others.peer...}", ("0=1000", "2=3000")),
        ("{each.peer...}", ("0=1000", "1=2000", "2=3000")),
        ("{raft.each.peer...}", ("0=1000", "1=2000", "2=3000")),
    ],
)
def test_peers_are_listed_as_programs_expect_them(argument, expanded):
    assert expand(parse(RAFT + f'command = ["raft", "{argument}"]'))[1].command == ("raft", *expanded)


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ('["raft", "--peer={others.peer...}"]', "must be a whole argument"),
        ('["{others.peer...}"]', "must be a whole argument"),
        ('["raft", "{others.unlisted_url...}"]', "in the key `each.unlisted_url`"),
    ],
)
def test_misplaced_list_of_arguments_is_explained(command, reason):
    with pytest.raises(ServerFileError, match=reason):
        expand(parse(RAFT + f"command = {command}"))


def test_ports_and_servers_keep_the_names_of_newer_placeholders():
    text = '[server.others]\nports = ["index0"]\neach.index0 = "x"\ncommand = ["db", "{index0}", "{others.index0}"]'
    assert expand(parse(text))[0].command == ("db", "1000", "1000")


def test_server_without_a_ready_probe_waits_for_its_client_port():
    assert expand(parse(DB))[0].ready == Probe(url="tcp://127.0.0.1:1000")


def test_inheritance_merges_tables_and_accumulates_arguments():
    text = """
        [server.c]
        extends = "b"
        extra_args = ["-c"]
        env.X = "c"
        [server.b]
        extends = "a"
        extra_args = ["-b"]
        [server.a]
        command = ["a"]
        env = { X = "a", Y = 1 }
        [server.d]
        extends = "c"
        command = ["d"]
    """
    c, _, a, d = parse(text).servers
    assert (c.command, c.env) == (("a", "-b", "-c"), {"X": "c", "Y": "1"})
    assert (a.env["X"], d.command) == ("a", ("d",))


@pytest.mark.parametrize(
    ("line", "key", "hint"),
    [
        ("cuont = 3", "cuont", "'count'"),
        ('extra_args = ["{peer.prox}"]', "command", "{peer.proxy}"),
        ('extra_args = ["{client.proxy}"]', "command", "proxied"),
        ('extra_args = ["${HOME}"]', "command", "{{HOME}}"),
        ('count = 2\nextra_args = ["{db.client}"]', "command", "{db1.client}"),
        ('extra_args = "-v"', "extra_args", ""),
        ("extra_args = [true]", "extra_args[0]", ""),
        ('extra_args = ["\\u0000"]', "extra_args", ""),
        ("count = 0", "count", ""),
        ("count = true", "count", ""),
        ('count = "many"', "count", "from 1 to 32"),
        ("count = 33", "count", "32"),
        ('extends = "db"', "extends", "db -> db"),
        ('extends = "dbb"', "extends", "'db'"),
        ('depends_on = ["app"]\n[server.app]\ncommand = ["a"]\ndepends_on = ["db"]', "depends_on", "db -> app -> db"),
        ('file."../x" = ""', "file", ""),
        ('file."a/../../x" = ""', "file", ""),
        ('file."/x" = ""', "file", ""),
        ('file.a = ""\nfile."a/b" = ""', "file", ""),
        ('file.app.conf = ""', "file.app", 'file."app.conf"'),
        ('env."A=B" = ""', "env", ""),
        ('each.a = "{each.a}"', "each.a", ""),
        ('ready = { tcp = "example.invalid:80" }', "ready.tcp", ""),
        ('ready = { tcp = "127.0.0.1:{client}0" }', "ready.tcp", ""),
        ('ready = { http = "http://127.0.0.1:{client}@example.invalid/" }', "ready.http", ""),
        ('ready = { http = "https://127.0.0.1:{client}/" }', "ready.http", ""),
        ('ready = { http = "http://127.0.0.1:{client}/a\\r\\nb" }', "ready.http", ""),
        ('ready = { http = "http://127.0.0.1:{client}/", send = "x" }', "ready.send", "post"),
        ('ready = { expect = "x" }', "ready", ""),
        ('ready = { tcp = "127.0.0.1:{client}", expect = "(" }', "ready.expect", ""),
        ('ready = { tcp = "127.0.0.1:{client}", expect = "[[:digit:]]" }', "ready.expect", ""),
        ('role = { tcp = "127.0.0.1:{client}" }', "role.leader", ""),
        ('role = { tcp = "127.0.0.1:{client}", leader = "x", term = "[0-9]+" }', "role.term", ""),
        ('client = "redis://example.invalid:6379"', "client", ""),
        ('client = "./adapter.py"', "client", "list"),
        ("client = []", "client", ""),
        ('target = "leader"', "target", "role"),
        ('target = "laeder"', "target", "'leader'"),
        ('"a\\n\\u001b" = 1', repr("a\n\x1b"), ""),
    ],
)
def test_invalid_key_is_named_in_a_one_line_error(line, key, hint):
    with pytest.raises(ServerFileError) as raised:
        parse(DB + line)
    assert raised.value.key == f"server.db.{key}"
    assert hint in raised.value.reason
    assert str(raised.value).startswith("lab.toml: ")
    assert str(raised.value).isprintable()


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ("", "server"),
        ('[project]\nname = "x"', "server"),
        ('[servers.db]\ncommand = ["a"]', "servers"),
        ('[server]\ncommand = ["a"]', "server.command"),
        ("[server.db]", "server.db.command"),
        ('[server.DB]\ncommand = ["a"]', "server.DB"),
        ('[server.leader]\ncommand = ["a"]', "server.leader"),
        ('[server.n]\ncommand = ["a"]\ncount = 2', "server.n"),
        ('[server.all]\ncommand = ["a"]\ncount = 2', "server.all"),
        (DB + 'count = 2\n[server.db2]\ncommand = ["a"]', "server.db2"),
        (DB + 'count = 2\n[server.db2]\ncommand = ["a"]\ncount = 2', "server.db2"),
        ('[server.db]\ncommand = ["a"]\nports = [2379]', "server.db.ports"),
        ('[server.db]\ncommand = ["a"]\nports = ["data"]', "server.db.ports"),
        ('[server.db]\ncommand = ["a"]\nports = ["a", "a"]', "server.db.ports"),
        ('[server.db]\ncommand = ["a"]\nproxied = ["peer"]', "server.db.proxied"),
        ('workload = "linkv"\n' + DB, "workload"),
        ('workload = "g-set"\n' + DB + 'client = "redis://127.0.0.1:{client}"', "server.db.client"),
        (DB + f'count = 32\neach.a = "{"x" * 1000}"\nfile.a = "{"{each.a}" * 1000}"', 'server.db.file."a"'),
    ],
    ids=lambda value: value[-40:],
)
def test_invalid_file_is_rejected(text, key):
    with pytest.raises(ServerFileError) as raised:
        parse(text)
    assert raised.value.key == key


def test_syntax_error_names_the_line():
    with pytest.raises(UsageError, match=r"^lab\.toml:5: "):
        parse(DB + "count = \n")


def test_missing_program_is_reported_with_its_install_hint():
    require_programs(parse('[server.db]\ncommand = ["sh"]'))
    with pytest.raises(EnvironmentFailed, match=r"no-such-db .* apt install db$"):
        require_programs(parse('[server.db]\ncommand = ["no-such-db"]\ninstall = "apt install db"'))


def test_manual_describes_every_key():
    manual = (EXAMPLES.parent.parent / "docs/reference/server-files.md").read_text()
    assert [key for key in ServerTable.__struct_fields__ if not re.search(rf"^\| `{key}\b", manual, re.MULTILINE)] == []


def test_parameters_and_constants_are_expanded_once(monkeypatch, tmp_path):
    monkeypatch.setenv("REGION", "{data}")
    text = (
        '[param]\nsync = false\nsize = 1\n[server.db]\ncommand = ["{dir}/db", "{param.sync}{param.size}{env.REGION}"]'
    )
    file = parse_server_file(
        text, str(tmp_path / "lab.toml"), WORKLOADS, {"sync": True}, read_host_values(str(tmp_path / "lab.toml"))
    )
    assert expand_servers(file, {"n1": Allocation(data_dir="/d")}, "run")[0].command == (
        f"{tmp_path}/db",
        "true1{data}",
    )


@pytest.mark.parametrize(("members", "names"), [("1", ["etcd"]), ("2", ["etcd1", "etcd2"])])
def test_parameter_sets_the_number_of_instances(members, names):
    file = load_server_file(str(EXAMPLES / "etcd.toml"), WORKLOADS, {"members": members})
    assert [server.name for server in file.servers] == names


def test_port_names_take_precedence_over_constants():
    (server,) = expand(parse('[server.db]\nports = ["dir", "host"]\ncommand = ["db", "{dir}", "{host}"]'))
    assert server.command == ("db", "1000", "1001")


@pytest.mark.parametrize(
    ("params", "reason"),
    [({"synk": "true"}, "did you mean"), ({"sync": "yes"}, "true or false"), ({"size": "1k"}, "an integer")],
)
def test_invalid_parameter_is_rejected(params, reason):
    with pytest.raises(ServerFileError, match=reason):
        parse_server_file(f"[param]\nsync = false\nsize = 1\n{DB}", "lab.toml", WORKLOADS, params)


def test_path_finds_the_highest_version_after_the_users_own_path(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", "/own")
    for version in ("9.6", "17"):
        (tmp_path / f"[x]/db@{version}").mkdir(parents=True)
        (tmp_path / f"[x]/db@{version}/db").touch(mode=0o755)
    host = read_host_values(str(tmp_path / "[x]/lab.toml"))
    file = parse_server_file(DB + 'path = ["{dir}/db*", "/absent/*"]', "lab.toml", WORKLOADS, host=host)
    require_programs(file)
    assert (
        with_search_path(expand(file)[0], file.constants).env["PATH"]
        == f"/own:{tmp_path}/[x]/db@17:{tmp_path}/[x]/db@9.6"
    )


@pytest.mark.parametrize(
    ("lines", "password", "user"),
    [
        ('client = "redis://:a%40b@127.0.0.1:{client}"', "a@b", ""),
        ('client = "redis://app:{password}@127.0.0.1:{client}"\npassword = "a%40b"', "a%40b", "app"),
        ('client = "redis://127.0.0.1:{client}"\npassword = "{run_id}"', "run.7", ""),
    ],
)
def test_password_comes_from_the_url_or_its_key(lines, password, user):
    (server,) = expand(parse(f'{DB}{lines}\nenv.PGPASSWORD = "other"'))
    assert (server.password, server.client.user, server.address) == (password, user, "127.0.0.1:1000")
    assert {password, "other"} <= set(server.masked)


@pytest.mark.parametrize(
    ("key", "variable", "value", "is_masked"),
    [
        ("A", "SHOP_TOKEN", "heron-1", True),
        ("A", "KEY", "heron-1", True),
        ("API_KEY", "SHOP", "heron-1", True),
        ("A", "SHOP_TOKEN", "off", False),
        ("A", "TOKEN_FILE", "/etc/token", False),
        ("A", "PWD", "/srv/shop", False),
        ("A", "BYPASS", "cache", False),
    ],
)
def test_host_variable_is_masked_only_if_named_like_a_secret(key, variable, value, is_masked):
    text = f'{DB}env.{key} = "{{env.{variable}}}"\nenv.CLUSTER_TOKEN = "{{run_id}}"'
    (server,) = expand(parse_server_file(text, "lab.toml", WORKLOADS, host={f"env.{variable}": value}))
    assert server.masked == server.passwords == ((value,) if is_masked else ())


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (DB + 'client = "postgres://app:hunter2@127.0.0.1:{client}"', "server.db.client"),
        (DB + 'client = "app:hunter2@127.0.0.1:{client}"', "server.db.client"),
        (DB + 'client = "etcd://root:hunter2@127.0.0.1:{client}"', "server.db.client"),
        (DB + 'client = "redis://hunter2@127.0.0.1:{client}"', "server.db.client"),
        (DB + 'client = "redis://:hunter2@127.0.0.1:{client}"\npassword = "x"', "server.db.client"),
        (DB + 'env.A = "{password}"', "server.db.env.A"),
        (DB + 'env.A = "{env.NOT_SET_ANYWHERE}"', "server.db.env.A"),
        (DB + 'stop = "SIGKILL"', "server.db.stop"),
        (DB + 'path = ["{data}"]', "server.db.path"),
        (DB + 'proxy_port = "many"', "server.db.proxy_port"),
        (DB + 'ready = { command = ["a"], tcp = "127.0.0.1:1" }', "server.db.ready"),
        (DB + 'role = { command = ["a"], leader = "x", shard = "y" }', "server.db.role.shard"),
        (DB + 'address = "127.0.0.1:5432"', "server.db.command"),
        ('[server.db]\naddress = "redis://:hunter2@127.0.0.1:1"', "server.db.address"),
        ('[server.db]\naddress = "127.0.0.1:1"\nready.tcp = "db.invalid:1"', "server.db.ready.tcp"),
        ('ready_timeout = "soon"\n' + DB, "ready_timeout"),
        (DB + '[setup.db]\ncommand = ["a"]', "setup.db"),
        (DB + '[setup.seed]\ncommand = ["{db.port}"]', "setup.seed.command"),
        (DB + '[setup.seed]\ncommand = ["a"]\nports = ["b"]', "setup.seed.ports"),
    ],
)
def test_invalid_key_is_named_without_a_password(text, key):
    with pytest.raises(ServerFileError) as caught:
        parse(text)
    assert caught.value.key == key
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('server.db.address = "MANY"', "address: the expanded file exceeds"),
        (DB + 'proxy_port = "MANY"', "proxy_port: the expanded file exceeds"),
        (DB + 'path = ["MANY"]', "path: the expanded file exceeds"),
        (DB + f'path = ["{"/*" * 65}"]', "path: expected at most 64 levels"),
        (DB + 'path = ["{param.nul}"]', "path: .* no NUL"),
        (DB + 'ready = { tcp = "127.0.0.1:{client}", expect = "(?a)(?u)" }', "ready.expect: invalid regular"),
    ],
    ids=["address", "proxy_port", "long path", "deep path", "NUL in path", "pattern flags"],
)
def test_unusable_expansion_names_the_key(text, message):
    params = f'param.big = "{"x" * 100_000}"\nparam.nul = "\\u0000"\n'
    with pytest.raises(ServerFileError, match=f"server.db.{message}"):
        parse(params + text.replace("MANY", "{param.big}" * 20))


@pytest.mark.parametrize(
    ("line", "advice"),
    [('network = "private"', "server.db.network: put this key at the top"), ("disk_size = 256", 'such as "256MB"')],
)
def test_common_mistake_is_explained(line, advice):
    with pytest.raises(UsageError, match=advice):
        parse(f'[server.db]\ncommand = ["a"]\n{line}')


DRIVER = '[server.shop]\ncommand = ["shop"]\ndriver = true\n'


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (DRIVER, "server.shop.driver: the file has only drivers"),
        (DRIVER + DB + 'depends_on = ["shop"]', "server.db.depends_on: shop is a driver"),
        (DB + '[check.recovery]\ncommand = ["a"]', "check.recovery: a built-in check has the same name"),
        (DB + "[check.a]", "check.a.command: a program is required"),
        (DB + '[check.a]\ncommand = ["a"]\nwithin = "soon"', "check.a.within: expected a duration"),
        (DB + '[check.a]\ncommand = ["cat", "{data}/a"]', "a check has no directory"),
        (DB + '[check.a]\ncommand = ["psql", "{db.url}"]', "only a `preset` with a `proxied` port has one"),
        ('server.db.preset = "postgresql"', "server.db.preset: unknown value"),
        (DB + '[server.b]\npreset = "redis"\nextends = "db"', "server.b.preset: does not apply with `extends`"),
    ],
)
def test_invalid_driver_check_or_preset_is_rejected(text, error):
    with pytest.raises(ServerFileError, match=re.escape(error)):
        parse(text)


def test_table_extends_its_preset():
    cache, check = expand(
        parse(
            '[server.cache]\npreset = "redis"\nextra_args = ["--maxmemory", "9mb"]\n'
            '[check.cache]\ncommand = ["redis-cli", "-u", "{cache.url}"]\nenv.A_PASSWORD = "hunter22"'
        )
    )
    assert cache.command[-4:] == ("--appendfsync", "always", "--maxmemory", "9mb")
    assert check.command[-1] == "redis://127.0.0.1:1500"
    assert "hunter22" in check.masked
