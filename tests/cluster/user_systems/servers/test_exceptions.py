"""The stack traces of real programs. Each fails inside its standard library, called from the line marked HERE."""

import os
import subprocess
import sys

import pytest

from cluster.server_file.model import Server
from cluster.user_systems.programs.crash_logs import explain_startup_error, trace_error
from cluster.user_systems.servers.exceptions import LoggedExceptions
from tests.programs import needs

SOURCES = {
    "db.py": """import json
def parse():
    json.loads("")  # HERE
parse()""",
    "db.js": """function parse() {
    require("path").join(1)  // HERE
}
parse()""",
    "db.go": """package main
import "strings"
func pad() { strings.Repeat("x", -1) } // HERE
func main() { pad() }""",
    "Db.java": """class Db {
    static void parse() { Integer.parseInt("x"); } // HERE
    public static void main(String[] words) {
        try { parse(); } catch (Exception cause) { throw new RuntimeException("wrapper", cause); }
    }
}""",
    "db.rs": """use std::time::Duration;
fn wait() -> Duration { Duration::ZERO - Duration::MAX } // HERE
fn main() { wait(); }""",
}


def follow(*texts, masked=()):
    exceptions = LoggedExceptions([Server(node="n1", name="db", group="db", command=(), masked=masked)])
    for line in "\n".join(texts).splitlines():
        exceptions.feed("n1", line)
    return exceptions


def traceback(message, path="/src/db.py"):
    return f'Traceback (most recent call last):\n  File "{path}", line 8, in work\n    step()\n{message}'


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("file", "command", "message"),
    [
        pytest.param("db.py", f"'{sys.executable}' db.py", "JSONDecodeError: Expecting value", id="python"),
        pytest.param("db.js", "node db.js", "TypeError", marks=needs("node")),
        pytest.param("db.go", "go run db.go", "panic: strings: negative Repeat count", marks=needs("go")),
        pytest.param("Db.java", "javac Db.java && java Db", "NumberFormatException", marks=needs("javac")),
        pytest.param(
            "db.rs", "rustc --edition=2024 -g db.rs && ./db", "overflow when subtracting", marks=needs("rustc")
        ),
    ],
)
def test_trace_is_quoted_with_the_users_line(tmp_path, file, command, message):
    (tmp_path / file).write_text(SOURCES[file])
    environment = os.environ | {"RUST_BACKTRACE": "1"}
    done = subprocess.run(["sh", "-c", command], cwd=tmp_path, env=environment, capture_output=True, check=False)
    lines = done.stderr.decode().splitlines()
    location = f"{file}, line {len(SOURCES[file].partition('HERE')[0].splitlines())}"
    text = follow(*lines, "error: retrying", "serving").describe()
    assert message in text
    assert text.endswith(f"({location})")
    assert trace_error(lines).location == f" ({location})"
    assert location in explain_startup_error(lines, ["./db"])


def test_panic_that_gos_http_server_survives_is_quoted():
    log = """2023/11/14 22:13:20 http: panic serving 127.0.0.1:40000: assignment to entry in nil map
goroutine 7 [running]:
net/http.(*conn).serve.func1()
\t/usr/local/go/src/net/http/server.go:1947 +0xbe
main.put(...)
\t/src/internal/db.go:12 +0x2c"""
    assert follow(log).describe() == "db logged panic: assignment to entry in nil map (db.go, line 12)"


def test_symptom_of_a_fault_does_not_hide_a_bug():
    symptom = traceback("BrokenPipeError: [Errno 32] Broken pipe")
    library = traceback("ValueError", "/usr/lib/python3.11/queue.py")
    assert follow(symptom, traceback("KeyError: 3"), symptom, library).describe().endswith("3 (db.py, line 8)")
    assert follow(symptom).describe() == ""
    assert "BrokenPipeError" in follow(symptom).describe(includes_fault_symptoms=True)


def test_error_does_not_get_the_location_of_another():
    assert follow("error: slow", *["serving"] * 9, "\t/src/db.go:12 +0x2c").describe() == ""
    assert trace_error([*traceback("KeyError: 3").splitlines(), "Error: bad option"]).location == ""


def test_password_is_masked_before_the_message_is_shortened():
    text = follow(traceback(f"KeyError: {'x' * 183}hunter22hunter22"), masked=("hunter22hunter22",)).describe()
    assert text.endswith("x*** (db.py, line 8)")


def test_main_class_tells_the_users_jvm_frames_from_an_unlisted_library():
    lines = [
        "java.lang.IllegalStateException: closed",
        "\tat com.vendor.rpc.Proxy.call(Proxy.java:143)",
        "\tat com.acme.raft.Peer.send(Peer.java:28)",
        "\tat com.acme.server.Main.main(Main.java:64)",
    ]
    assert trace_error(lines, ["java", "-cp", "lib/*", "com.acme.server.Main"]).location == " (Peer.java, line 28)"
