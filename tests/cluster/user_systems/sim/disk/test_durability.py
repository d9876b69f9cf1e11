"""Crashes inside a step and power loss, with real nodes under the shims."""

import sys
import textwrap
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.sim.rng import SeededRng
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.machine import CrashAim, Machine
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.search.sweep import open_program
from tests.cluster.user_systems.sim.disk import storage_node
from tests.cluster.user_systems.sim.programs import PYTHON, run, write_program
from tests.cluster.user_systems.sim.test_driver import make_plan
from tests.macos.interpreter import build_interpreter
from tests.programs import SYSTEM_PYTHON, require

pytestmark = pytest.mark.exhaustive

# Each program leaves "x" in files that it syncs (s…), does not sync (u…), or writes in a way that pins them (p…).
PYTHON_WRITERS = """
import asyncio, fcntl, io, logging, mmap, os, pathlib, posix, shutil, tempfile
os.chdir(os.environ["FAULTLINE_DATA"])
folder = os.open(".", os.O_RDONLY)
def create(name, flags=0): return os.open(name, os.O_RDWR | os.O_CREAT | flags, dir_fd=folder)
def by_temporary(name):
    with tempfile.TemporaryDirectory(dir=".") as parent, tempfile.NamedTemporaryFile("w", dir=parent) as file:
        print(end="x", file=file, flush=True)
        os.link(file.name, name)
def after_rename(name):
    with open("new", "x+") as file:
        os.replace("new", name, src_dir_fd=folder, dst_dir_fd=folder)
        file.write("xy")
        file.truncate(1)
def after_link(name):
    with open("new", "w") as file:
        os.link("new", name)
        os.remove("new")
        file.write("x")
def move_in(name, finish=lambda file: None, flags=0, move=os.rename):
    with open(create(f"../{name}", flags), "wb", 0) as file:
        file.write(b"x")
        finish(file)
    move(f"../{name}", name)
def in_moved_folder(name):
    os.mkdir("../d")
    pathlib.Path("../d/a").write_text("x")
    shutil.move("../d", "d")
    os.renames("d/a", name)
writers = [
    lambda name: open(name, "a").write("x"),
    lambda name: open(name.encode(), "wb", 0).write(b"x"),
    lambda name: io.FileIO(name, "w").writelines([b"x"]),
    lambda name: os.fdopen(create(name), "w").write("x"),
    lambda name: os.writev(os.dup(create(name)), [b"x"]),
    lambda name: os.pwrite(create(name), b"x", 0),
    lambda name: asyncio.run(asyncio.to_thread(pathlib.Path(name).absolute().write_text, "x")),
    lambda name: logging.FileHandler(name).emit(logging.makeLogRecord({"msg": "x"})),
    lambda name: shutil.copy2("s0", name),
    by_temporary, after_rename, after_link, move_in, in_moved_folder,
]
shutil._HAS_FCOPYFILE = False  # native code on macOS
open("s-all", "w").write("x")
os.sync()
for number, write in enumerate(writers):
    write(f"s{number}")
    write(f"u{number}")
    (os.fsync if number % 2 else getattr(os, "fdatasync", os.fsync))(open(f"s{number}"))
os.write(create("s-flag", os.O_DSYNC), b"x")
move_in("s-moved", os.fsync)
move_in("s-moved-flag", flags=os.O_DSYNC)
move_in("s-moved-prefix", lambda file: (os.fsync(file), file.write(b"y")))
move_in("s-linked", move=os.link)
os.fsync(open("../s-linked"))
move_in("p-moved", lambda file: posix.write(file.fileno(), b" "))
os.ftruncate(mapped := create("p-mapped"), 1)
mmap.mmap(mapped, 1).write(b"x")
os.symlink("s0", "s-link")
asyncio.run(asyncio.to_thread(lambda: [os.fsync(folder) for _ in range(10)]))
print(*sorted(os.listdir()), flush=True)
input()
"""
NODE_WRITERS = """
import fs from 'node:fs';
import fsp from 'node:fs/promises';
import { promisify } from 'node:util';
process.chdir(process.env.FAULTLINE_DATA);
const withHandle = async (name, use) => {
  const handle = await fsp.open(name, 'a');
  await use(handle);
  await handle.close();
};
const writers = [
  (name) => fs.writeFileSync(name, 'x'),
  (name) => fs.appendFileSync(Buffer.from(name), Buffer.from('x')),
  (name) => fs.writevSync(fs.openSync(name, 'w'), [Buffer.from('x')]),
  (name) => promisify(fs.writeFile)(name, 'x'),
  (name) => fsp.appendFile(name, 'xy').then(() => fsp.truncate(name, 1)),
  (name) => new Promise((resolve) => fs.createWriteStream(name).end('x', resolve)),
  (name) => withHandle('new', (handle) => fsp.rename('new', name).then(() => handle.write('x'))),
  (name) => fsp.writeFile('../new', 'x').then(() => fsp.rename('../new', name)),
  (name) => withHandle('../new', (handle) => fsp.rename('../new', name).then(() => handle.write('x'))),
  (name) => {
    fs.writeFileSync('../new', 'x');
    fs.renameSync('../new', name);
  },
  (name) => fsp.copyFile('s0', name),
  async (name) => {
    await promisify(fs.mkdir)('d/e', { recursive: true });
    fs.cpSync('s0', 'd/e/f');
    fs.renameSync('d/e/f', name);
    fs.rmSync('d', { recursive: true });
  },
  async (name) => {
    fs.mkdirSync('d');
    fs.writeFileSync('d/f', 'x');
    await fsp.cp('d', 'e', { recursive: true });
    fs.renameSync('e/f', name);
    fs.rmSync('d', { recursive: true });
    fs.rmdirSync('e');
  },
  async (name) => promisify(fs.writeFile)(name, await fsp.readFile('s0', 'hex'), 'hex'),
  async (name) => fs.writeFileSync(name, await promisify(fs.readFile)('no').catch(() => promisify(fs.readFile)('s0'))),
];
const syncs = [
  (name) => fs.fdatasyncSync(fs.openSync(name)),
  (name) => promisify(fs.fsync)(fs.openSync(name)),
  (name) => withHandle(name, (handle) => handle.sync()),
];
for (const [number, write] of writers.entries()) {
  await write(`s${number}`);
  await write(`u${number}`);
  await syncs[number % syncs.length](`s${number}`);
}
fs.writeFileSync('s-flag', 'x', { flag: 'as' });
await fsp.writeFile('s-flush', 'x', { flush: true });
for (const [number, options] of [{ flag: 'as' }, { flush: true }].entries()) {
  await fsp.writeFile('../new', 'x', options);
  fs.appendFileSync('../new', 'y');
  fs.renameSync('../new', `s-moved${number}`);
}
syncs[0]('.');
console.log(...(await promisify(fs.readdir)('.', { withFileTypes: true })).map((entry) => entry.name));
process.stdin.resume();
"""
# Each program prints the names in its data directory, once for each way to list them.
LISTERS = {
    "py": """
        import glob, os, pathlib
        os.chdir(os.environ["FAULTLINE_DATA"])
        for names in (
            os.listdir(), map(bytes.decode, os.listdir(b".")), os.listdir(os.open(".", 0)), glob.glob("*"),
            next(os.walk("."))[2], next(os.fwalk())[2], pathlib.Path().iterdir(), pathlib.Path().glob("*"),
        ): print(*names, flush=True)
        input()
    """,
    "mjs": """
        import fs from 'node:fs';
        const folder = process.env.FAULTLINE_DATA;
        const names = [];
        for await (const entry of await fs.promises.opendir(folder)) names.push(entry.isFile() && entry.name);
        console.log(...names);
        const directory = fs.opendirSync(folder, { recursive: true });
        console.log(...names.map(() => directory.readSync().name));
        process.stdin.resume();
    """,
    "go": """
        package main
        import ("fmt"; "os"; "strings")
        func main() {
            folder, _ := os.Open(os.Getenv("FAULTLINE_DATA"))
            names, _ := folder.Readdirnames(0)
            fmt.Println(strings.Join(names, " "))
            fmt.Scanln()
        }
    """,
}


def make_setup(seed=0, **options):
    return choose_setup(make_plan("g-set", nodes=("n0",), **options), seed)


def make_machine(data_dir, seed=0):
    return Machine("n0", make_setup(seed), data_dir, Clock(), can_lose_power=True)


def run_and_lose_power(runtime, data_dir):
    """Return the program's output, the surviving files, and the names of the pinned ones."""
    machine = make_machine(data_dir)
    output = run(runtime, data_dir=str(data_dir), machine=machine, stall_threads=True, fresh=True)
    machine.disk.lose_power(0, lambda _: SeededRng(0))
    return output, {path.name: path.read_text().strip() for path in data_dir.iterdir()}, machine.disk.pinned_paths


@pytest.mark.parametrize("interpreter", [SYSTEM_PYTHON, "python3.15", "node"])
def test_exactly_the_synced_data_survives_with_every_api(interpreter, tmp_path):
    path = tmp_path / ("node.py" if "python" in interpreter else "node.mjs")
    path.write_text(PYTHON_WRITERS if "python" in interpreter else NODE_WRITERS)
    runtime = resolve_runtime([require(interpreter), str(path)])
    [(at_ms, names)], files, pinned = run_and_lose_power(runtime, tmp_path / "data")
    assert at_ms > 0
    assert pinned == {name for name in files if name.startswith("p")}
    assert files == {name: "" if name.startswith("u") else "x" for name in names.split()}


@pytest.mark.parametrize(
    ("program", "suffix"),
    [
        (SYSTEM_PYTHON, "py"),
        ("python3.15", "py"),
        ("node", "mjs"),
        ("go", "go"),
    ],
)
def test_seed_decides_the_order_of_every_listing(program, suffix, tmp_path):
    interpreter = require(program)
    (path := tmp_path / f"node.{suffix}").write_text(textwrap.dedent(LISTERS[suffix]))
    runtime = resolve_runtime([str(path)] if program == "go" else [interpreter, str(path)])
    names = [f"{number:040}" for number in range(300)]  # more than any runtime reads at once
    (data_dir := tmp_path / "data").mkdir()
    for name in names:
        (data_dir / name).touch()
    (first,), (restarted,), (other,) = (
        {line for _, line in run(runtime, data_dir=str(data_dir), seed=seed, now_us=now_us)}
        for seed, now_us in ((0, 0), (0, SECOND), (1, 0))
    )
    assert first == restarted != other
    assert sorted(first.split()) == names


def test_sync_through_ctypes_pins_all_files(tmp_path):
    source = """
        import ctypes, os
        file = open(os.environ["FAULTLINE_DATA"] + "/a", "wb", 0)
        file.write(b"x")
        ctypes.CDLL(None).fsync(file.fileno())
        input()
    """
    assert run_and_lose_power(write_program(tmp_path, "node.py", source), tmp_path / "data") == ([], {"a": "x"}, {"a"})


def test_macos_commands_locate_and_sync_a_file(tmp_path):
    python = sys.executable if sys.platform == "darwin" else str(build_interpreter(tmp_path / "venv"))
    source = """
        import fcntl, os
        os.chdir(os.environ["FAULTLINE_DATA"])
        file = open("a", "wb", 0)
        file.write(b"x")
        for each in (file, os.open(".", os.O_RDONLY)): fcntl.fcntl(each, fcntl.F_FULLFSYNC)
        file.write(b"y")
        input()
    """
    runtime = resolve_runtime([python, "-c", textwrap.dedent(source)])
    assert run_and_lose_power(runtime, tmp_path / "data") == ([], {"a": "x"}, set())


def test_crash_can_strike_between_any_two_effects(tmp_path):
    source = """
        import os
        print("a"); print("b"); os.mkdir(os.environ["FAULTLINE_DATA"] + "/c"); print("d"); input()
    """
    runtime = write_program(tmp_path, "node.py", source)
    effects = set()
    for seed in range(20):
        machine = make_machine(data_dir := tmp_path / str(seed), seed)
        machine.aim = CrashAim(send=0.2, file=0.2)
        sent = [line for _, line in run(runtime, data_dir=str(data_dir), machine=machine)]
        effects.add("".join(sorted(sent + [path.name for path in data_dir.iterdir()])))
    assert effects == {"", "a", "ab", "abc", "abcd"}


def run_seeds(arguments, faults, count):
    with open_program([PYTHON, storage_node.__file__, *arguments.split()]) as program:
        for seed in range(count):
            yield run_program(program.launcher, make_setup(seed, faults=faults, duration_us=3 * SECOND))


@pytest.mark.parametrize(
    ("arguments", "faults", "detail"),
    [
        ("log ack-first", "crash", "stopped after sending 1 message, before 'write log'"),
        pytest.param("log torn-tail", "power", "write log (torn)", marks=pytest.mark.slow),
        pytest.param("sqlite ack-first", "crash", "before 'sql db'", marks=pytest.mark.slow),
        pytest.param("snapshot in-place", "crash", "before 'write snapshot'", marks=pytest.mark.slow),
        pytest.param("snapshot no-directory-sync", "power", "rename new to snapshot", marks=pytest.mark.slow),
    ],
)
def test_defective_storage_loses_an_element(arguments, faults, detail):
    outcome = next(each for each in run_seeds(arguments, faults, 100) if each.find(("g-set", "lost")))
    assert detail in "\n".join(outcome.crash_details)
    assert any("fsync was not tested" in note for note in outcome.notes.values()) == (faults == "crash")


@pytest.mark.parametrize("seed_count", [5, pytest.param(100, marks=pytest.mark.slow)])
@pytest.mark.parametrize("kind", ["log", "snapshot", "sqlite"])
def test_correct_storage_survives_crashes_and_power_loss(kind, seed_count):
    outcomes = list(run_seeds(kind, "crash,power", seed_count))
    assert {outcome.verdict for outcome in outcomes} - {"vacuous"} == {"pass"}
    assert any(": db" in outcome.notes.get("untested power", "") for outcome in outcomes) == (kind == "sqlite")


def test_keeping_the_last_lost_write_removes_the_failure():
    setup = make_setup(script="at 1 crash n0 for 200ms\nat 1.1 power n0 for 200ms")
    with open_program([PYTHON, storage_node.__file__, "log", "no-fsync"]) as program:
        outcome = run_program(program.launcher, setup)
        assert outcome.verdict == "violation"
        assert run_program(program.launcher._replace(is_fresh=True), setup, [].append) == outcome
        assert run_program(program.launcher, replace(setup, kept_changes=outcome.lost_changes[-1:])).verdict == "pass"


def test_unsimulated_feature_does_not_fail_a_strict_run(tmp_path):
    path = tmp_path / "node.py"
    path.write_text(
        Path(storage_node.__file__).read_text().replace("import zlib", "import zlib; sys.getallocatedblocks()")
    )
    setup = make_setup()
    with open_program([PYTHON, str(path), "log"]) as program:
        outcome = run_program(program.launcher, replace(setup, options=replace(setup.options, is_strict=True)))
    assert outcome.verdict == "pass"
    assert "sys.getallocatedblocks" in str(outcome.warnings)


def test_real_time_lab_rejects_power():
    with pytest.raises(UsageError, match=r"supported only in .* faultline sim PROGRAM"):
        parse("power n0", USER_NODE_LAB)


@pytest.mark.parametrize(
    "call",
    [
        "fs.writeFile(name, '', done)",
        "fs.promises.writeFile(name, '').then(done)",
        "fs.readFile(name, done)",
        "fs.promises.readFile(name).then(done)",
        "fs.readdir('.', { recursive: true }, done)",
    ],
)
def test_concurrent_file_operations_finish_in_any_order(call, tmp_path):
    source = f"""
        const fs = require('fs');
        process.chdir(process.env.FAULTLINE_DATA);
        for (const name of 'abcdef') {{
          fs.writeFileSync(name, 'x');
          const done = () => console.log(name);
          {call};
        }}
        process.stdin.resume();
    """
    runtime = resolve_runtime([require("node"), "-e", source])
    names = [line for _, line in run(runtime, data_dir=str(tmp_path))]
    assert names != sorted(names) == list("abcdef")


def test_extra_random_call_does_not_shift_later_values(tmp_path):
    source = """
        import random, time
        for _ in input(): random.random()
        time.sleep(1)
        print(random.random())
        random.seed(1)
        time.sleep(1)
        print(random.random() == random.Random(1).random())
        input()
    """
    runtime = write_program(tmp_path, "node.py", source)
    first, second = (run(runtime, [(1, line)], data_dir=str(tmp_path)) for line in ("a", "aa"))
    assert first == second
    assert first[-1][1] == "True"


def test_node_ffi_pins_all_files(tmp_path):
    (path := tmp_path / "node.mjs").write_text("""
        import fs from 'node:fs';
        fs.writeFileSync(`${process.env.FAULTLINE_DATA}/p`, 'x');
        setTimeout(() => import('node:ffi').then(() => console.log('loaded')), 1);
        process.stdin.resume();
    """)
    _, files, pinned = run_and_lose_power(resolve_runtime([require("node"), str(path)]), tmp_path / "data")
    assert (files, pinned) == ({"p": "x"}, {"p"})
