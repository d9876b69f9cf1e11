"""The shims that run in Node.js: the one for JavaScript, and the WASI host for Go."""

import pytest

from cluster.core.errors import UsageError
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeExited, NodeHung
from tests.cluster.user_systems.sim.programs import run, write_program
from tests.programs import needs, require

pytestmark = [pytest.mark.exhaustive, needs("node")]


def test_timers_take_virtual_time(tmp_path):
    source = """
        import { setTimeout as sleep } from 'node:timers/promises';
        process.stdin.resume();
        clearTimeout(+setTimeout(console.log, 500, 'cancelled'));
        const interval = setInterval(console.log, 2000, 'interval');
        setTimeout(() => { Promise.resolve('microtask').then(console.log); }, 1000);
        setTimeout(console.log, 1000, 'second');
        await sleep(5000);
        clearInterval(interval);
        await sleep(9000, null, { signal: AbortSignal.timeout(1000) }).catch((error) => console.log(error.name));
        console.log(new Date().toISOString(), Math.round(performance.now()));
    """
    assert run(write_program(tmp_path, "node.mjs", source)) == [
        (1_000, "microtask"),
        (1_000, "second"),
        (2_000, "interval"),
        (4_000, "interval"),
        (6_000, "AbortError"),
        (6_000, "2023-11-14T22:13:26.000Z 6000"),
    ]


def test_imported_files_are_reported(tmp_path):
    files = {
        "node.mjs": "import './a.mjs'; process.stdin.on('data', () => import('./late.mjs'));",
        "a.mjs": "import './b.cjs';",
        "b.cjs": "require('./c.json');",
        "c.json": "1",
        "late.mjs": "",
    }
    for name, source in files.items():
        (tmp_path / name).write_text(source)
    with NodeProcess(resolve_runtime([require("node"), str(tmp_path / "node.mjs")]), "n0", 0) as process:
        imports = {*process.start().imports, *process.tick(1, [b""]).imports}
    assert imports == {str(tmp_path / name) for name in files}


def test_uncaught_error_is_the_reason_for_the_exit(tmp_path):
    with pytest.raises(NodeExited, match=r"^n0 exited with 1: TypeError: no leader$"):
        run(write_program(tmp_path, "node.js", "setTimeout(() => { throw new TypeError('no leader'); }, 10);"))


def test_endless_loop_is_reported_with_its_stack(tmp_path):
    runtime = write_program(tmp_path, "node.js", "function spin() { for (;;); }\nprocess.stdin.on('data', spin);")
    with pytest.raises(NodeHung) as hang:
        run(runtime, [(1, "go")], busy_limit_s=1)
    assert hang.value.stack[0].startswith(f"at spin ({tmp_path}/node.js:1:")


GO_NODE = """
    package main

    import ("bufio"; "fmt"; "math/rand"; "os"; "time")

    func spin() { for {} }

    func persist(path string) {
        old, _ := os.ReadFile(path)
        file, _ := os.Create(path + ".new")
        fmt.Fprintf(file, "%sx", old)
        fmt.Println(string(old), file.Sync(), file.Close(), os.Rename(path + ".new", path))
    }

    func main() {
        go func() { time.Sleep(2 * time.Second); fmt.Println(time.Now().UTC().Format(time.TimeOnly)) }()
        for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
            switch lines.Text() {
            case "random": fmt.Println(rand.Int())
            case "file": persist(os.Getenv("FAULTLINE_DATA") + "/state")
            case "time": fmt.Println(time.Now().UnixNano())
            case "spin": spin()
            }
        }
    }
"""


@needs("go")
def test_go_program_runs_in_virtual_time(tmp_path):
    runtime = write_program(tmp_path, "main.go", GO_NODE)
    first = run(runtime, [(5_000, "random")])
    assert [first[0][0], first[1]] == [5, (2_000, "22:13:22")]
    assert first == run(runtime, [(5_000, "random")]) != run(runtime, [(5_000, "random")], seed=1)
    assert run(runtime, [(1, "time")])[0] != run(runtime, [(1, "time")], node="n1")[0]
    restarts = [run(runtime, [(1, "file")], data_dir=str(tmp_path))[0][1] for _ in range(2)]
    assert restarts == [" <nil> <nil> <nil>", "x <nil> <nil> <nil>"]
    with pytest.raises(NodeHung) as hang:
        run(runtime, [(1, "spin")], busy_limit_s=1)
    assert "main." in hang.value.stack[0]


@needs("go")
def test_go_build_selects_the_portable_terminal_check_of_logrus(tmp_path):
    (tmp_path / "go.mod").write_text("module node\ngo 1.27\n")
    (tmp_path / "main.go").write_text('package main\nimport _ "node/logrus"\nfunc main() {}')
    (logrus := tmp_path / "logrus").mkdir()
    (logrus / "logger.go").write_text("package logrus\nconst hasColor = isTerminal")
    (logrus / "terminal_check_common.go").write_text("//go:build !nacl\n\npackage logrus")
    (logrus / "terminal_check_none.go").write_text("//go:build nacl\n\npackage logrus\nconst isTerminal = false")
    assert resolve_runtime([str(tmp_path)]).name == "go"


@needs("go")
@pytest.mark.parametrize(
    ("source", "message"),
    [
        ('package main\nimport _ "os/exec"\nfunc main() {}', "imports os/exec, but subprocesses cannot be simulated"),
        ("package main\nfunc main() { missing() }", r"go build failed: ./main.go:2:15: undefined: missing"),
        ('package main\nimport "os"\nfunc main() { println(os.Getpid()) }', "main.go calls os.Getpid"),
        ("package library", "is not a Go program"),
    ],
)
def test_unusable_go_program_is_rejected(tmp_path, source, message):
    with pytest.raises(UsageError, match=message):
        write_program(tmp_path, "main.go", source)
