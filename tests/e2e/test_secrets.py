"""Plants a password in a server's log, state and data, and searches everything that faultline prints or saves."""

import base64
import json
import re
import shlex
import shutil
import zlib
from pathlib import Path

import pytest

from faultline import SyncLab
from tests.e2e.cli_process import faultline
from tests.marks import slow_except
from tests.programs import needs
from tests.released.samples import ELEVENTH

pytestmark = pytest.mark.exhaustive

AWKWARD = "Zqxü\"'\\Wvk9"
PASSWORDS = [AWKWARD, "1", "leader"]
PASSWORD_IDS = ["awkward", "1", "leader"]
SERVER = """
import json, shlex, socket, sys, time, urllib.parse
password = sys.argv[2]
for escape in str, repr, json.dumps, shlex.quote, urllib.parse.quote, lambda text: json.dumps(json.dumps(text)):
    print("n1 has 1 client; auth", escape(password), "." * 400)
print("faultline-state", json.dumps(dict(role="leader", term=1, login=password)))
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
time.sleep(999)
"""
ADAPTER = """
import json, sys
value = "auth " + sys.argv[1]
for line in sys.stdin:
    request = json.loads(line)
    body = dict(type=request["body"]["type"] + "_ok", in_reply_to=request["body"]["msg_id"], value=value)
    print(json.dumps(dict(src=request["dest"], dest=request["src"], body=body)))
"""
SERVER_FILE = """
param.password = ""
param.copies = "2"

[server.db]
ports = ["client"]
password = "{param.password}"
env.COPIES = "{param.copies}"
command = ["{python}", "-ISu", "{dir}/server.py", "{client}", "{password}"]
client = ["{python}", "-ISu", "{dir}/adapter.py", "{password}"]
"""
INVARIANT = """
def sees_real_state(states):
    assert states["n1"] == dict(role="leader", term=1, login=%r)
"""
SCRIPT = "at 0.1 get 1"
RUN = ("-w", "lin-kv", "--for=1s", "--rate=30", "--script=script.txt", "--json")


@pytest.fixture
def target(tmp_path, monkeypatch, password):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "out"))
    Path("out").mkdir()
    files = {"server.py": SERVER, "adapter.py": ADAPTER, "db.toml": SERVER_FILE, "script.txt": SCRIPT}
    for name, text in (files | {"rules.py": INVARIANT % password}).items():
        Path(name).write_text(text, encoding="utf-8")
    return "db.toml", "--param", f"password={password}", "--param", "copies=1", "--invariant", "rules.py"


def find_violation(runtime, *arguments):
    done = faultline(runtime, *arguments)
    assert done.returncode == 1, done.stdout + done.stderr
    with open("out/printed.txt", "a", encoding="utf-8") as file:
        file.write(done.stdout + done.stderr)
    return json.loads(done.stdout)


def read_decoded(path):
    """Decode a repro's recording. Base64 would hide a password, and it contains any three letters now and then."""
    recording = rb'(?<="recording":) ?"([A-Za-z0-9+/=]+)"'
    return re.sub(recording, lambda found: zlib.decompress(base64.b64decode(found[1])), path.read_bytes())


def assert_masked(password, *logs):
    for log in logs:
        assert len(re.findall(rb"has 1 client; auth \S*\*\*\*", Path(log).read_bytes())) == 6, log
    leak = rb"Zqx|Wvk9" if password == AWKWARD else rb"(auth |password=)[\\\"']*" + password.encode()
    for path in filter(Path.is_file, Path("out").rglob("*")):
        text = read_decoded(path)
        assert [text[max(0, found.start() - 80) : found.end() + 80] for found in re.finditer(leak, text)] == [], path


@pytest.mark.parametrize("password", slow_except(PASSWORDS, [AWKWARD]), ids=PASSWORD_IDS)
@pytest.mark.processes
def test_real_time_run_checks_the_real_data_and_saves_no_password(runtime, target, password):
    report = find_violation(runtime, "own", *target, *RUN, "--headless", "--record=out/run.flt")
    assert report["checks"]["invariant sees_real_state"]["state"] == "ok"
    find_violation(runtime, "check", "out/run.flt", "--json")
    assert_masked(password, "out/run.flt", "out/run.flt.logs/db.log", report["page"])
    assert SCRIPT in Path(report["page"]).read_text()


@pytest.mark.parametrize("password", ["Zqx-Wvk9"])
@pytest.mark.processes
def test_python_api_reads_the_real_value_and_records_the_masked_one(runtime, target, password):
    with SyncLab(servers="db.toml", params={"password": password}, workload="lin-kv", record="out/run.flt") as lab:
        assert f"auth {password}" in lab.get("1")
    recorded = Path("out/run.flt").read_bytes()
    assert b"auth ***" in recorded
    assert password.encode() not in recorded


@pytest.mark.parametrize("password", slow_except(PASSWORDS, [AWKWARD, "1"]), ids=PASSWORD_IDS)
@needs("native")
def test_repro_has_no_password_and_repeats_the_run(runtime, target, password):
    report = find_violation(runtime, "sim", *target, *RUN, "--seeds=1..1", "--faults=none", "--out=out")
    assert "invariant sees_real_state" in report["state_checks"]
    assert "invariant sees_real_state" not in [each["monitor"] for each in report["violations"]]
    for violation in report["violations"]:
        repro = json.loads(Path(path := violation["repro"]).read_text())
        Path(f"{path}.flt").write_bytes(zlib.decompress(base64.b64decode(repro["recording"])))
        assert repro["dependencies"]["params"] == {"password": "***", "copies": "1"}
        assert repro["plan"]["script"] == [SCRIPT]
    replay = find_violation(runtime, "sim", "--repro", path, *target, "--log-dir=out/logs", "--json")["replay"]
    assert (replay["same"], replay["reproduced"]) == (True, True)
    assert_masked(password, f"{path}.flt", "out/logs/db.log", report["page"])


TOKEN_FILE = """
[server.db]
env.SITE = "{env.SHOP_SITE}"
command = ["{python}", "-IS", "{dir}/server.py", "{env.SHOP_TOKEN}"]
ready = { command = ["true"] }
"""
TOKEN_SERVER = """
import os, sys, time
time.sleep(1)
raise ValueError(f"{os.environ['SITE']} refused {sys.argv[1]}")
"""


@pytest.fixture
def token_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "out"))
    monkeypatch.setenv("SHOP_TOKEN", "Zqx-Wvk")
    monkeypatch.setenv("SHOP_SITE", "Jyv-north")
    Path("out").mkdir()
    Path("db.toml").write_text(TOKEN_FILE)
    Path("server.py").write_text(TOKEN_SERVER)
    return "db.toml"


@needs("native")
def test_repro_has_no_host_variable_and_still_names_its_crash(runtime, token_file, monkeypatch):
    search = ("-w", "none", "--explore=60s", "--stop=1", "--for=3s", "--faults=none", "--out=out", "--json")
    (violation,) = find_violation(runtime, "sim", token_file, *search)["violations"]
    assert "ValueError: *** refused ***" in violation["evidence"]
    path = Path(violation["repro"])
    assert path.name == "repro-db-crash-ValueError-refused-0.json"
    assert re.findall(b"Zqx|Wvk|Jyv", read_decoded(path)) == []

    older = json.loads(path.read_text()) | {"format": "faultline repro 11"}
    older["finding"]["code"] = "crash ValueError Jyv north refused Zqx"
    Path("older.json").write_text(json.dumps(older))
    for repro, token in ((path, "Zqx-Wvk"), ("older.json", "Zqx-Wvk"), (path, "Zqx-rotated")):
        monkeypatch.setenv("SHOP_TOKEN", token)
        assert find_violation(runtime, "sim", "--repro", str(repro), token_file, "--json")["replay"]["reproduced"]
    assert [each for each in Path("out").iterdir() if each.is_file() and b"Zqx" in read_decoded(each)] == []


@pytest.mark.processes
def test_real_time_run_masks_a_variable_whatever_its_name(runtime, token_file):
    run = ("-w", "none", "--for=3s", "--headless", "--record=out/run.flt", "--json")
    find_violation(runtime, "own", token_file, *run)
    for name in ("printed.txt", "run.flt", "db.log"):
        text = next(Path("out").rglob(name)).read_bytes()
        assert b"*** refused ***" in text
        assert re.findall(b"Zqx-|Jyv-", text) == []


SETTINGS = {"TENANT": "zebra", "SITE": "north_yard", "PEER": "10.77.1.9"}
SETTINGS_FILE = """
param.label = "none"

[server.gate]
ports = ["http"]
proxied = ["http"]
command = ["{python}", "-IS", "{dir}/toll.py", "gate", "{http}", "{data}/charges", "{env.SITE}"]

[server.lane]
driver = true
command = ["{python}", "-IS", "{dir}/toll.py", "lane", "{gate.http.proxy}", "{env.TENANT}/{env.SITE}", "{env.PEER}"]

[check.charged-once]
within = "0s"
command = ["{python}", "-IS", "{dir}/toll.py", "audit", "{gate.data}/charges", "{env.TENANT}"]
"""
SETTINGS_PROGRAM = r"""
import itertools, os, socket, sys, time

def gate(port, path, site):
    listener = socket.create_server(("127.0.0.1", int(port)))
    while True:
        with listener.accept()[0] as link, open(path, "ab", 0) as charges:
            if body := link.recv(4096).partition(b"\r\n\r\n")[2]:
                charges.write(body + b"\n")
                link.sendall(b"HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n")

def post(port, place, body):
    try:
        with socket.create_connection(("127.0.0.1", int(port)), 2) as link:
            link.sendall(f"POST /{place} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            return link.recv(4096)
    except OSError:
        return b""

def lane(port, place, peer):
    print("billing", place, "through", peer, flush=True)
    for number in itertools.count(101):
        while not post(port, place, f"car=C{number}&via={peer}"):
            time.sleep(0.2)
        time.sleep(0.2)

def audit(path, tenant):
    charges = open(path).readlines() if os.path.exists(path) else []
    if len(charges) != len(set(charges)):
        print(tenant, "charged a car twice")

globals()[sys.argv[1]](*sys.argv[2:])
"""
TOLL = ("lab/toll.toml", "--param", "label=north_yard")


@pytest.fixture
def settings(tmp_path, monkeypatch):
    """An application whose requests, logs and check have values from the environment that read like settings."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    for name, value in SETTINGS.items():
        monkeypatch.setenv(name, value)
    Path("out").mkdir()
    Path("lab").mkdir()
    Path("lab/toll.toml").write_text(SETTINGS_FILE)
    Path("lab/toll.py").write_text(SETTINGS_PROGRAM)


def assert_no_settings(*patterns):
    for pattern in patterns:
        paths = list(Path("out").glob(pattern))
        assert paths, pattern
        for path in paths:
            text = read_decoded(path).decode(errors="replace")
            assert re.findall(rf".{{0,60}}(?:{'|'.join(map(re.escape, SETTINGS.values()))})", text) == [], path
            assert "***" in text, path


@needs("native")
@pytest.mark.usefixtures("settings")
def test_table_shows_settings_but_its_repro_and_pages_do_not(runtime):
    done = faultline(runtime, "app", *TOLL, "--only=POST /***/***: response lost", "--out=out")
    assert done.returncode == 1, done.stdout + done.stderr
    assert "POST /zebra/north_yard" in done.stdout
    assert_no_settings("repro-*.json", "repro-*.html", "app-*.html")
    (repro,) = Path("out").glob("repro-*.json")
    assert find_violation(runtime, "sim", "--repro", str(repro), *TOLL, "--json")["replay"]["same"]


@needs("native")
@pytest.mark.usefixtures("settings")
def test_repro_without_settings_strikes_the_same_request(runtime, monkeypatch):
    Path("script.txt").write_text('at 0.5 lose-response lane after "POST /zebra/north_yard"')
    report = find_violation(
        runtime, "sim", *TOLL, "--script=script.txt", "--for=3s", "--seeds=0..0", "--out=out", "--json"
    )
    (violation,) = report["violations"]
    assert violation["evidence"] == "zebra charged a car twice"

    done = faultline(
        runtime, "debug", violation["repro"], *TOLL, "--do=export svg out/run.svg", "--do=save out/my run.json"
    )
    assert_no_settings("*.json", "*.html", "run.svg")
    command = shlex.split(done.stdout.rpartition("recheck")[2])
    assert command[1:] == ["sim", "--repro", "out/my run.json", "--param", "label=north_yard", "lab/toll.toml"]
    assert find_violation(runtime, *command[1:], "--json")["replay"]["same"]

    monkeypatch.delenv("SITE")
    monkeypatch.delenv("PEER")
    assert "variables SITE and PEER are not set" in faultline(runtime, *command[1:]).stderr


@pytest.mark.processes
@pytest.mark.usefixtures("settings")
def test_page_of_a_real_time_run_has_no_settings(runtime):
    faultline(runtime, "own", *TOLL, "--headless", "--for=1s", "--page=out/run.html")
    page = Path("out/run.html").read_text()
    assert "billing ***/*** through ***" in page
    assert_no_settings("run.html")


def test_suggested_commands_quote_a_masked_argument(runtime, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("BILLING_API_TOKEN", "egret42")
    shutil.copy(ELEVENTH / "relay.py", tmp_path)
    node = ("--", "relay.py", "--api-token=heron42")
    report = faultline(runtime, "sim", "-w", "broadcast", "--no-shrink", *node).stdout
    assert "-- relay.py '--api-token=***'" in report
    (repro,) = tmp_path.glob("repro-*.json")
    saved = faultline(runtime, "debug", repro.name, "--do=save copy.json", *node).stdout
    assert "sim --repro copy.json -- relay.py '--api-token=***'\n" in saved
