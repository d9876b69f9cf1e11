"""Plants a made-up secret in each way that a user can supply one, and searches all that each command prints or saves.

Every secret is a run of syllables such as `Zq1Zq1Zq1`, so that any six characters of it are found, wherever it was cut.
"""

import base64
import json
import re
import subprocess
import sys
import zlib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.architecture.source import CHECKOUT
from tests.e2e.cli_process import environment
from tests.e2e.terminal import Terminal
from tests.programs import needs
from tests.tui.web.client import connect
from tui.cli import COMMAND_MODULES

pytestmark = pytest.mark.exhaustive

WAYS = (
    *("variable", "named_variable", "password_key", "password_param", "token_param", "literal", "argument", "url"),
    *("node_argument", "node_option", "inherited"),
)
SECRETS = {way: f"Z{letter}7" * 9 for way, letter in zip(WAYS, "abcdefghijk", strict=True)}
FRAGMENT = re.compile(rb"(Z[a-k]7|[a-k]7Z|7Z[a-k])\1")

# The commands that no secret can reach. They run only the built-in cluster and the incidents, or start no system.
WITHOUT_SECRETS = {
    *("live", "recover", "incidents", "show", "run", "pair", "demo", "talk", "matrix", "meta", "verify", "new"),
    *("examples", "doctor", "config", "completion", "compile", "bench", "screenshots"),
    "menu",  # it only starts other commands
}

APPLICATION = """
param.db_password = ""
param.api_token = ""

[server.payments]
command = ["{python}", "{dir}/shop.py", "payments", "{http}", "{data}/charges.db"]
ports = ["http"]
proxied = ["http"]
ready = { tcp = "127.0.0.1:{http}" }
password = "%(password_key)s"

[server.checkout]
driver = true
command = ["{python}", "-IS", "{dir}/checkout.py", "{payments.http.proxy}", "--signing-key=%(argument)s"]
env.GIVEN = "{env.UPSTREAM} {env.SHOP_TOKEN} {payments.password} {param.db_password} {param.api_token}"
env.STRIPE_SECRET = "%(literal)s"
env.DB_URL = "postgres://shop:%(url)s@127.0.0.1/shop"
env.RESOURCE = "{env.RESOURCE}"

[check.charged-once]
within = "0s"
command = ["sh", "-c", '{python} {dir}/shop.py audit {payments.data}/charges.db | sed "s/$/ via $GIVEN/"']
env.GIVEN = "{env.UPSTREAM} {param.api_token}"
"""
CHECKOUT_PROGRAM = """
import itertools, json, os, socket, sys, time
env = os.environ
given = [*env["GIVEN"].split(), env["STRIPE_SECRET"], env["DB_URL"].split(":")[2][:27], sys.argv[2].partition("=")[2]]
print("lengths", *map(len, given), flush=True)
for number in itertools.count(101):
    shift = number % len(given)
    text = "." * (number % 23) + " ".join(given[shift:] + given[:shift])
    print("retrying with", *[text] * 3, flush=True)
    body = json.dumps({"order": f"A{number}", "via": text})
    request = f"POST /{env['RESOURCE']} HTTP/1.0\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}"
    for attempt in range(3):
        try:
            with socket.create_connection(("127.0.0.1", int(sys.argv[1])), timeout=2) as connection:
                connection.sendall(request.encode())
                if connection.makefile("rb").read():
                    break
        except OSError:
            time.sleep(0.1)
    time.sleep(0.1)
"""
NODE = """
import json, os, sys
given = [sys.argv[1].partition("=")[2], sys.argv[3], os.environ["BILLING_API_TOKEN"]]
text = " ".join(given * 9)
print("lengths", *map(len, given), text, file=sys.stderr, flush=True)
print("faultline-state", json.dumps({"login": text}), file=sys.stderr, flush=True)
for line in sys.stdin:
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"].get("msg_id"), "id": text}
    if request["body"]["type"] == "init":
        print(json.dumps({"src": "n0", "dest": "n0", "body": {"type": "login_ok", "as": text}}), flush=True)
    if request["src"] != "n0":
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""
AIMED = 'at 0.3 lose-response checkout after "POST /charges"\n'
MISSED = f'at 0.3 pause checkout after "POST /{SECRETS["variable"]}" for 1s\n'
ACTIONS = """
at 1 ack
at 2 pin checkout retrying
at 3 shell echo checked %(variable)s %(literal)s
at 4 update we rotated %(named_variable)s
at 4 note it was %(token_param)s
at 4 pin checkout %(password_param)s is nowhere
at 5 shell start all
"""
SERVERS = (
    "shop.toml",
    f"--param=db_password={SECRETS['password_param']}",
    f"--param=api_token={SECRETS['token_param']}",
)
NODE_ARGUMENTS = ("--", f"--api-token={SECRETS['node_argument']}", "--secret", SECRETS["node_option"])
NODES = (sys.executable, "node.py")
NODE_RUN = ("-n", "1", "-w", "unique-ids", "--for=1s")
SEND = f'send n0 {{"type": "generate", "as": "{SECRETS["inherited"]}"}}'


class User:
    """Runs commands in `folder`. All that they print or save is in its directory `out`."""

    def __init__(self, runtime: Path, folder: Path) -> None:
        self.out = folder / "out"
        self.out.mkdir()
        self.commands: set[str] = set()
        self.variables = environment(
            runtime,
            XDG_STATE_HOME=str(self.out / "state"),
            UPSTREAM=SECRETS["variable"],
            SHOP_TOKEN=SECRETS["named_variable"],
            BILLING_API_TOKEN=SECRETS["inherited"],
            RESOURCE="charges",
        )
        self.launcher = [sys.executable, "-P", "-m", "tui"]
        self.folder = folder
        files = {
            "shop.py": (CHECKOUT / "cluster/examples/shop.py").read_text(),
            "shop.toml": APPLICATION % SECRETS,
            "checkout.py": CHECKOUT_PROGRAM,
            "node.py": NODE,
            "script.txt": AIMED + MISSED,
            "actions.txt": ACTIONS % SECRETS,
        }
        for name, text in files.items():
            (folder / name).write_text(text)

    def run(self, *words: str, codes: tuple[int, ...] = (1,), typed: str = "") -> str:
        done = subprocess.run(
            [*self.launcher, *words],
            cwd=self.folder,
            env=self.variables,
            input=typed,
            capture_output=True,
            text=True,
            check=False,
        )
        printed = done.stdout + done.stderr
        assert done.returncode in codes, printed
        self.commands.add(words[0])
        with (self.out / f"{words[0]}.txt").open("a") as file:
            file.write(printed)
        return printed

    def start_dashboard(self, terminal: Terminal, *words: str, **variables: str) -> None:
        terminal.type_line(f"cd {self.folder}")
        terminal.start(*words, XDG_STATE_HOME=self.variables["XDG_STATE_HOME"], **variables)

    def find_repro(self) -> str:
        return str(min(self.out.glob("repro-*.json")))

    def read_back(self, path: str) -> str:
        """Run the commands that show a recording or a repro, and return its events."""
        self.run("replay", path, "--lines", codes=(0, 1, 3))
        return self.run("export", path, codes=(0,))

    def list_leaks(self) -> list[tuple[str, bytes]]:
        leaks = []
        for path in filter(Path.is_file, self.out.rglob("*")):
            matches = filter(None, map(FRAGMENT.search, unpack(path.read_bytes())))
            leaks += [(path.name, each.string[max(0, each.start() - 100) : each.end() + 30]) for each in matches]
        return leaks


def unpack(data: bytes) -> Iterator[bytes]:
    """Yield the data, and all that it holds in base64, zlib or gzip."""
    yield data
    for text in re.findall(rb"[A-Za-z0-9+/]{40,}={0,2}", data):
        if len(text) % 4 == 0:
            yield from unpack(base64.b64decode(text))
    for start in re.finditer(rb"\x78[\x01\x5e\x9c\xda]|\x1f\x8b\x08", data):
        try:
            inflated = zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(data[start.start() :])
        except zlib.error:
            continue
        yield from unpack(inflated)


@pytest.fixture
def user(runtime: Path, tmp_path: Path) -> User:
    return User(runtime, tmp_path)


@pytest.fixture
def terminal(runtime: Path) -> Iterator[Terminal]:
    with closing(Terminal(runtime, 80, 24)) as opened:
        yield opened


def run_application(user: User) -> None:
    options = ("--headless", "--for=2s", "--script=script.txt", "--record=out/run.flt", "--log-stderr", "--details")
    report = user.run("own", *SERVERS, *options)
    assert "was charged 2 times via *** ***" in report
    assert "no later request matched `POST /***" in " ".join(report.split())
    events = user.read_back("out/run.flt")
    assert f"lengths {' '.join(['27'] * 8)}" in events
    assert re.search(r"POST /charges \{.*\*\*\*", events)
    user.run("check", "out/run.flt", codes=(1,))


def simulate_application(user: User) -> None:
    report = user.run("sim", *SERVERS, "--seeds=0..0", "--for=1s", "--script=script.txt", "--no-shrink", "--out=out")
    assert "was charged 2 times" in report
    repro = user.find_repro()
    replay = user.run("sim", "--repro", repro, *SERVERS, "--json", "--log-dir=out/logs")
    assert json.loads(replay.partition("\n")[0])["replay"]["same"]
    assert "retrying with" in user.read_back(repro)
    user.run("debug", repro, "--do", "why", codes=(0, 1))


def tabulate_application(user: User) -> None:
    table = user.run("app", *SERVERS, "--only=response lost", "--jobs=1", "--out=out", "--page=out/table.html")
    assert "was charged 2 times" in table


def drill_application(user: User) -> None:
    options = ("--seed=1", "--cause=dead_program", "--script=actions.txt", "--scale=0.25", "--batches=6")
    user.run("drill", *SERVERS, *options, "--out=out/result.json", codes=(0, 1, 3))
    assert "we rotated" in user.run("drills", "--postmortem", codes=(0,))
    for text in ("retrying with", "echo checked *** ***", "we rotated ***"):
        assert text in (user.out / "result.json").read_text()


def validate_application(user: User) -> None:
    assert "dead_program" in user.run("validate", *SERVERS, "--cause=dead_program", codes=(0, 1, 3))


def run_nodes(user: User) -> None:
    options = ("--headless", "--record=out/run.flt", "--log-stderr", "--log-net-send", "--details")
    user.run("own", *NODES, *NODE_RUN, *options, *NODE_ARGUMENTS)
    assert "lengths 27 27 27 ***" in user.read_back("out/run.flt")
    assert '"as":"***' in user.run("export", "out/run.flt", "--to=stdin", "--node=n0", codes=(0,))
    user.run("check", "out/run.flt", "-w", "unique-ids")


@contextmanager
def keep_nodes(user: User) -> Iterator[str]:
    """Yield the name of a running lab. Without a name, `attach` would find other labs too."""
    report = user.run("own", *NODES, *NODE_RUN, "--headless", "--keep", "--record=out/run.flt", *NODE_ARGUMENTS)
    lab = re.findall(r"attach\s+([\w-]+)", report)[-1]
    try:
        yield lab
    finally:
        user.run("attach", lab, "--stop", codes=(0,))


def attach_to_nodes(user: User) -> None:
    with keep_nodes(user) as lab:
        printed = user.run("attach", lab, "--do", SEND, "--do", "crash n7", "--do", SEND, "--json", codes=(3,))
        assert 'not run: send n0 {"type": "generate", "as": "***"}' in printed
        assert "invalid JSON" in user.run("attach", lab, "--do", f"send n0 {SECRETS['inherited'] * 2}", codes=(2,))
        assert "unknown command '***" in user.run("attach", lab, "--lines", typed=SECRETS["inherited"], codes=(1, 2))


def simulate_nodes(user: User) -> None:
    user.run("sim", *NODES, *NODE_RUN, "--seeds=0..0", "--no-shrink", "--jobs=1", "--out=out", *NODE_ARGUMENTS)
    repro = user.find_repro()
    assert "lengths 27 27 27 ***" in user.read_back(repro)
    user.run("debug", repro, *NODES, "--do", "why", "--do", "save out/saved.json", *NODE_ARGUMENTS, codes=(0, 1))


RUNS = {
    run_application: {"own", "replay", "export", "check"},
    simulate_application: {"sim", "replay", "export", "debug"},
    tabulate_application: {"app"},
    drill_application: {"drill", "drills"},
    validate_application: {"validate"},
    run_nodes: {"own", "replay", "export", "check"},
    attach_to_nodes: {"own", "attach"},
    simulate_nodes: {"sim", "replay", "export", "debug"},
}
MARKS = {
    run_application: [pytest.mark.processes],
    simulate_application: [needs("native")],
    tabulate_application: [needs("native")],
    drill_application: [pytest.mark.processes],
    validate_application: [pytest.mark.processes, pytest.mark.slow],
    run_nodes: [pytest.mark.processes],
    attach_to_nodes: [pytest.mark.processes],
}


def test_every_command_is_searched_or_known_to_get_no_secret():
    searched = set().union(*RUNS.values())
    assert sorted([*searched, *WITHOUT_SECRETS]) == sorted(COMMAND_MODULES)


@pytest.mark.parametrize("run", [pytest.param(run, marks=MARKS.get(run, ()), id=run.__name__) for run in RUNS])
def test_no_output_has_any_part_of_a_secret(user, run):
    run(user)
    assert user.commands == RUNS[run]
    assert user.list_leaks() == []


def type_secrets(terminal: Terminal) -> str:
    """Type a secret as a filter, an invalid command and a command, and quit. Return the screens."""
    screens = [terminal.until("operations ok")]
    terminal.type_line(f"/{SECRETS['node_option']}")
    screens.append(terminal.until(r"filter \S{27}"))
    terminal.type_line(f":{SECRETS['node_argument']}")
    screens.append(terminal.until("unknown command"))
    terminal.type_line(":note public")
    terminal.type_line(f":{SEND}")
    screens.append(terminal.until(r"sent m\d+ to n0"))
    terminal.press("C-q")
    screens.append(terminal.wait_for_exit())
    return "\n".join(screens)


@pytest.mark.processes
@needs("tmux")
def test_attached_dashboard_neither_shows_nor_saves_a_typed_secret(user, terminal):
    with keep_nodes(user) as lab:
        user.start_dashboard(terminal, "attach", lab)
        (user.out / "screens.txt").write_text(type_secrets(terminal))
    assert any(b"note public" in path.read_bytes() for path in user.out.rglob("*.json"))
    assert user.list_leaks() == []


@pytest.mark.processes
@needs("tmux")
async def test_viewer_of_a_shared_lab_receives_no_part_of_a_secret(user, terminal):
    words = ("own", *NODES, "-n", "1", "-w", "unique-ids", "--share", *NODE_ARGUMENTS)
    user.start_dashboard(terminal, *words, BILLING_API_TOKEN=SECRETS["inherited"])
    link = r"http://127\.0\.0\.1:\d+/#[0-9a-f]{32}"
    async with connect(re.search(link, terminal.until("Browser links", link))[0]) as viewer:
        terminal.press("Enter")
        terminal.until("operations ok", gone="Browser links")  # a viewer cannot see when that dialog closes
        await viewer.wait_for_text("operations ok")
        terminal.press("Enter")  # the node's details have its log
        await viewer.wait_for_text("lengths 27 27 27 ***")
        terminal.until("lengths")
        terminal.press("Escape")
        terminal.until(gone="lengths")
        terminal.type_line(f"/{SECRETS['node_option']}")
        await viewer.wait_until(lambda: re.search(r"filter \S{27}", viewer.text))
        terminal.type_line(f":{SEND}")
        await viewer.wait_for_text(" to n0")
        terminal.press("C-q")
        terminal.until("Sharing will end")
        terminal.press("y")
        await viewer.wait_for_close()
    terminal.wait_for_exit()
    (user.out / "received.txt").write_text("\n".join(viewer.received))
    assert user.list_leaks() == []


def test_search_finds_a_secret_that_only_a_compressed_recording_has(user):
    fault = "from cluster.user_systems.maelstrom import message_log; message_log.mask_passwords = lambda text, _: text"
    user.launcher = [sys.executable, "-P", "-c", f"{fault}; import sys, tui.cli; sys.exit(tui.cli.run(sys.argv[1:]))"]
    user.run("sim", *NODES, *NODE_RUN, "--seeds=0..0", "--no-shrink", "--jobs=1", "--out=out", *NODE_ARGUMENTS)
    repro = Path(user.find_repro())
    assert not FRAGMENT.search(repro.read_bytes())
    assert repro.name in dict(user.list_leaks())


def test_masked_repro_of_nodes_replays_with_its_secrets_and_names_the_missing_ones(user):
    user.run("sim", *NODES, *NODE_RUN, "--seeds=0..0", "--no-shrink", "--jobs=1", "--out=out", *NODE_ARGUMENTS)
    replay = ("sim", "--repro", user.find_repro(), *NODES, "--json")
    assert json.loads(user.run(*replay, *NODE_ARGUMENTS).partition("\n")[0])["replay"]["same"]

    refusal = user.run(*replay, "--", "--api-token=***", "--secret", "***", codes=(2,))
    assert "--api-token=*** is masked" in refusal
    del user.variables["BILLING_API_TOKEN"]
    refusal = " ".join(user.run(*replay, codes=(2,)).split())
    assert "the argument --api-token, the argument --secret, the environment variable BILLING_API_TOKEN" in refusal


def test_mask_in_a_variable_is_rejected(user):
    user.variables["SHOP_TOKEN"] = "***"
    assert "variable SHOP_TOKEN is masked" in user.run("own", *SERVERS, "--headless", codes=(2,))
