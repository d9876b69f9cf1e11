"""Plants a password in a server's log, state and data, and searches everything that faultline prints or saves."""

import base64
import json
import re
import zlib
from pathlib import Path

import pytest

from faultline import SyncLab
from tests.e2e.cli_process import faultline
from tests.marks import slow_except
from tests.programs import needs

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
