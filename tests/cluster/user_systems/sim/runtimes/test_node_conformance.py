"""Compares the Node.js shim with the real Node.js. Node.js has no fork server, so every process is fresh."""

import signal
import subprocess

import pytest
from msgspec.structs import replace

from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeExited, NodeRefused
from tests.cluster.user_systems.sim.programs import list_unsimulated, run
from tests.programs import require

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

IMPORTS = (
    "import fs from 'node:fs'; import { open } from 'node:fs/promises'; import { once } from 'node:events';"
    "import { createInterface } from 'node:readline'; import { promisify } from 'node:util';"
    "import { setTimeout as sleep } from 'node:timers/promises'; const { log } = console;\n"
)

# Name -> a program that exits by itself while stdin is open, and the words that it prints
PROGRAMS = {
    "refresh": (
        """const cleared = setTimeout(log, 1, 'cleared'); clearTimeout(cleared); cleared.refresh();
        const fired = setTimeout(log, 1, 'fired'); await sleep(1); fired.refresh();""",
        "fired fired",
    ),
    "dispose": (
        "for (const set of [setTimeout, setInterval, setImmediate]) set(() => log('ran'))[Symbol.dispose](); log(1);",
        "1",
    ),
    "event time": (
        """const stop = new AbortController(), before = performance.now(), events = [new Event('x')];
        stop.signal.onabort = (event) => events.push(event); stop.abort();
        const after = performance.now(); await sleep(2);
        for (const { type, timeStamp } of events) log(type, before <= timeStamp && timeStamp <= after);""",
        "x true abort true",
    ),
    "file times": (
        """process.chdir(await promisify(fs.mkdtemp)(import.meta.dirname + '/'));
        const lock = await open('lock', 'w'), before = await lock.stat(); await sleep(50);
        const age = Date.now() - fs.statSync('lock').mtime;
        log(40 < age && age < 36e5, fs.statSync('lock').mtimeMs === before.mtimeMs);
        await lock.write('x');
        for (const stats of [fs.fstatSync(lock.fd, { bigint: true }), await fs.promises.lstat('lock'),
                             await promisify(fs.stat)('lock')])
          log(before.mtimeMs < stats.mtimeMs && Math.abs(stats.ctime - Date.now()) < 36e5);
        await lock.utimes(5, 7); await lock.close(); await sleep(1);
        log(fs.statSync('lock').mtimeMs, fs.statSync('none', { throwIfNoEntry: false }));""",
        "true true true true true 7000 undefined",
    ),
    "vm contexts": (
        """import vm from 'node:vm';
        const context = vm.createContext({ a: 1 }), isNow = (time) => Math.abs(time - Date.now()) < 36e5;
        log(isNow(vm.runInContext('Date.now()', context)), isNow(vm.runInNewContext('new Date()')));
        log(...Object.keys(context), vm.runInNewContext('Date.now()', { Date: { now: () => 5 } }));""",
        "true true a 5",
    ),
    "loop statistics": (
        """import { monitorEventLoopDelay } from 'node:perf_hooks';
        const delays = monitorEventLoopDelay({ resolution: 5 }); log(delays.enable(), delays.enable());
        while (delays.count < 3) await sleep(5);
        log(delays.max > 1e6, delays.disable(), ...Object.keys(performance.eventLoopUtilization()));""",
        "true false true true idle active utilization",
    ),
    "broadcast channel": (
        """const one = new BroadcastChannel('a'), other = new BroadcastChannel('a'); await sleep(1);
        one.postMessage('hello'); log((await once(other, 'message'))[0].data); one.close(); other.close();""",
        "hello",
    ),
    "callback order": (
        """setTimeout(() => {
          setImmediate(log, 'immediate'); queueMicrotask(() => log('microtask')); process.nextTick(log, 'tick');
        });""",
        "tick microtask immediate",
    ),
    "async context": (
        """import { AsyncLocalStorage } from 'node:async_hooks';
        const storage = new AsyncLocalStorage();
        for (const id of 'ab') storage.run(id, () => setTimeout(() => setImmediate(() => log(storage.getStore()))));""",
        "a b",
    ),
    "abort": (
        """import { setImmediate, scheduler } from 'node:timers/promises';
        await setImmediate(1, { signal: AbortSignal.abort() }).catch((error) => log(error.code));
        await scheduler.wait(1e7, { signal: AbortSignal.timeout(1) }).catch((error) => log(error.cause.name));""",
        "ABORT_ERR TimeoutError",
    ),
    "missed ticks": (
        """import { setInterval } from 'node:timers/promises';
        const stop = new AbortController(), ticks = setInterval(5, 'tick', { signal: stop.signal });
        await ticks.next(); await sleep(20); await sleep(20); stop.abort();
        log((await ticks.next()).value);
        try { for await (const _ of ticks); } catch (error) { log(error.name); }""",
        "tick AbortError",
    ),
    "unref": (
        "sleep(1e7, 'late', { ref: false }).then(log); process.stdin.resume().unref(); process.on('beforeExit', log);",
        "0",
    ),
    "closed readline": (
        "const lines = createInterface(process.stdin); await sleep(1); lines.close(); process.on('exit', log);",
        "0",
    ),
    "clocks": (
        """import { uptime } from 'node:os'; import { hrtime } from 'node:process';
        const clocks = [Date.now, () => performance.now(), () => Number(hrtime.bigint()) / 1e6,
                        () => process.uptime() * 1e3];
        const before = clocks.map((read) => read()), cell = new Int32Array(new SharedArrayBuffer(4));
        log(Atomics.wait(cell, 0, 1), Atomics.wait(cell, 0, 0, 30));
        log(clocks.every((read, index) => read() - before[index] >= 25), uptime() > 0);""",
        "not-equal timed-out true true",
    ),
    "implicit times": (
        """const years = new Intl.DateTimeFormat('en', { year: 'numeric' });
        const isBetween = (clock, read) => { const low = clock(), at = read(); return low <= at && at <= clock(); };
        const year = () => new Date().getFullYear(), now = () => performance.now();
        log(isBetween(year, years.format), isBetween(year, () => years.formatToParts()[0].value));
        log(isBetween(now, () => performance.mark('a').startTime));
        log(isBetween(now, () => performance.measure('b').duration), performance.measure('c', 'a', 'a').duration);""",
        "true true true true 0",
    ),
    "message channel": (
        """const { port1, port2 } = new MessageChannel();
        port2.onmessage = ({ data }) => port2.postMessage(data + 1);
        for (const number of [1, 2, 3]) { port1.postMessage(number); log(...await once(port1, 'message')); }
        await sleep(1); port1.close(); await once(port2, 'close'); log('closed');""",
        "2 3 4 closed",
    ),
    "module hooks": (
        """import { register } from 'node:module';
        const { port1, port2 } = new MessageChannel(); port1.unref();
        register('data:text/javascript,export const resolve = (name, _, next) => next(`node:${name.slice(1)}`)',
                 { data: port2, transferList: [port2] });
        log((await import('@path')).sep);""",
        "/",
    ),
    "crypto": (
        """import { randomBytes, randomInt } from 'node:crypto';
        log((await crypto.subtle.digest('SHA-256', await promisify(randomBytes)(4))).byteLength);
        try { randomInt(0); } catch (error) { log(error.code); }""",
        "32 ERR_OUT_OF_RANGE",
    ),
    "stdout": (
        """fs.writeSync(1, 'a '); await promisify(fs.write)(1, 'b '); fs.appendFileSync('/dev/stdout', 'c ');
        fs.createWriteStream(null, { fd: 1 }).write('d\\n');""",
        "a b c d",
    ),
}

# Each copies stdin to stdout.
READERS = {
    "readline": "for await (const line of createInterface(process.stdin)) log(line);",
    "iterator": "for await (const data of process.stdin) process.stdout.write(data);",
    "spin": "process.stdin.on('end', process.exit).pipe(process.stdout); (function spin() { setImmediate(spin); })();",
    "readSync": """const fd = fs.openSync('/dev/stdin'), bytes = Buffer.alloc(3);
        for (let count; (count = fs.readSync(fd, bytes)); ) fs.writeSync(1, bytes, 0, count);""",
    "read": """for (let read; (read = await promisify(fs.read)(0)).bytesRead; )
        fs.writeSync(1, read.buffer, 0, read.bytesRead);""",
    "file stream": "fs.createReadStream('/dev/fd/0', 'utf8').on('data', (text) => log(text.trim()));",
    "file handle": "for await (const line of (await open('/dev/stdin')).readLines()) log(line);",
    "socket": "import { Socket } from 'node:net'; new Socket({ fd: 0, writable: false }).pipe(process.stdout);",
}

# `process.kill` makes its system call through `process._kill`.
MOCK_KILL = "process._kill = (pid, signal) => log('kill', pid, signal);"
REFUSED = {
    "a socket": "import { createServer } from 'node:net'; createServer().listen(0, '127.0.0.1');",
    "a subprocess": "import { execSync } from 'node:child_process'; execSync('true');",
    "a worker thread": "import { Worker } from 'node:worker_threads'; new Worker('', { eval: true });",
    "a signal to another process": MOCK_KILL + "process.kill(process.ppid);",
    "the signal SIGSTOP": MOCK_KILL + "process.kill(process.pid, 'SIGSTOP');",
    "readFileSync on stdin": "fs.readFileSync(0, 'utf8');",
}

# Consecutive lines of one program -> the feature that a warning names, if any
UNSIMULATED = {
    "import dns from 'node:dns/promises'; await dns.lookup('127.0.0.1');": None,
    "try { await dns.resolve4(null); } catch {}": "DNS",  # rejected before any query
    "fs.watch(import.meta.filename); fs.watchFile(import.meta.filename, log);": "a file watcher",
    "fs.promises.watch(import.meta.filename).next(); fs.statSync(import.meta.filename).size;": None,
    "fs.statSync(import.meta.filename).mtime;": "file times outside $FAULTLINE_DATA",
    "Atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0);": "Atomics.waitAsync",
    "fs.mkstempSync(import.meta.filename);": "mkstemp",
    "process.memoryUsage.rss(); process.memoryUsage();": "memory statistics",
    "import { generateKeyPairSync as generate, sign } from 'node:crypto';": None,
    "sign(null, Buffer.of(1), generate('ed25519').privateKey);": "key generation",
    "sign('sha256', Buffer.of(1), generate('ec', { namedCurve: 'P-256' }).privateKey);": "a randomized signature",
    "log('ran'); process.stdin.resume();": None,
}


@pytest.fixture(scope="module")
def release():
    return resolve_runtime([require("node")])


@pytest.fixture
def load(release, tmp_path):
    def write(source):
        (path := tmp_path / "node.mjs").write_text(IMPORTS + source)
        return replace(release, command=(*release.command, str(path)))

    return write


def simulate_until_exit(process):
    """Return the words that a node printed, and its exit status, which is None if it waits for input."""
    lines = []
    status = None
    try:
        turn = process.start()
        while turn.wake is not None:
            lines += turn.lines
            turn = process.tick(turn.wake, [])
    except NodeExited as exited:
        turn, status = exited.turn, exited.status
    return b" ".join(lines + turn.lines).decode(), status


@pytest.mark.parametrize("name", PROGRAMS)
def test_program_has_the_same_result_natively_and_simulated(load, name, tmp_path):
    source, expected = PROGRAMS[name]
    runtime = load(source)
    with subprocess.Popen(runtime.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as native:
        assert (native.stdout.read().split(), native.wait()) == (expected.split(), 0)
    with NodeProcess(runtime, "n0", 0, data_dir=str(tmp_path)) as process:
        assert simulate_until_exit(process) == (expected, 0)


@pytest.mark.parametrize("name", READERS)
def test_input_is_handled_when_it_is_delivered(load, name):
    runtime = load(READERS[name])
    assert subprocess.check_output(runtime.command, input=b"a\nb\nc\n") == b"a\nb\nc\n"
    inputs = [(5_000, "a"), (5_000, "b"), (30_000, "c")]
    assert run(runtime, inputs, until_us=40_000) == [(5, "a"), (5, "b"), (30, "c")]


@pytest.mark.parametrize("feature", REFUSED)
def test_unsupported_feature_is_refused_by_name(load, feature):
    with pytest.raises(NodeRefused, match=rf"n0 uses {feature} \(node.mjs, line 2\), which .* faultline own") as error:
        run(load(REFUSED[feature]))
    assert error.value.turn.lines == []


def test_unsimulated_features_run_and_are_named_once(load):
    features = [f"{name} (node.mjs, line {line})" for line, name in enumerate(UNSIMULATED.values(), 2) if name]
    assert list_unsimulated(load("\n".join(UNSIMULATED))) == (features, [b"ran"])


def test_randomness_depends_only_on_the_seed(load):
    runtime = load("""
        import random, { getRandomValues, randomBytes, randomInt, randomUUID } from 'node:crypto';
        import { runInNewContext } from 'node:vm';
        const folder = fs.mkdtempSync(import.meta.filename); fs.rmdirSync(folder);
        process.stdin.resume();
        for (const value of [Math.random(), randomBytes(8), randomInt(1e9), randomUUID(), crypto.randomUUID(),
                             getRandomValues(new Uint32Array(2)), random.pseudoRandomBytes(8), process.pid,
                             (random.randomUUIDv7 ?? randomUUID)(), folder, runInNewContext('Math.random()')])
          log(value);
    """)
    first = run(runtime)
    assert first == run(runtime)
    assert [one != other for one, other in zip(first, run(runtime, seed=1), strict=True)] == [True] * 11


def test_process_clocks_restart_and_machine_clocks_differ_between_nodes(load):
    runtime = load("""process.stdin.resume();
        log(process.hrtime.bigint(), performance.timeOrigin, performance.now(), process.uptime());""")
    assert run(runtime, now_us=1_000) == [(1, "1001000n 1700000000000 1.002 0.001003")]
    assert run(runtime, now_us=1_000, node="n1") == [(1, "1002001n 1700000000000.001 1.002 0.001003")]
    assert run(runtime, now_us=7_001_000) == [(7_001, "7001001000n 1700000007000 1.002 0.001003")]


def test_simulated_pid_never_reaches_the_operating_system(load):
    source = """
        try { process.kill(process.pid + 1, 0); } catch (error) { log(error.code); }
        process.once('SIGHUP', (name) => { log(name); process.kill(process.pid); });
        for (const signal of [0, 'SIGWINCH', 1]) log(process.kill(process.pid, signal));
    """
    with NodeProcess(load(MOCK_KILL + source), "n0", 0) as process:
        assert simulate_until_exit(process) == (f"ESRCH true true true SIGHUP kill {process.pid} {signal.SIGTERM}", 0)
