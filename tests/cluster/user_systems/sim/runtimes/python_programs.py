"""Small Python programs whose output must be the same natively and in a simulation, however long a thread stalls.

A line that starts with `~` is arbitrary in a native run, and must only be repeatable in a simulation. The test imports
the standard modules that a program names, and runs it after `PRELUDE`.
"""

PRELUDE = """
os.chdir(sys.path[0])
def attempt(function, *args, **kwargs):
    try: return function(*args, **kwargs)
    except BaseException as error: return type(error).__name__
def spawn(function, *args):
    thread = threading.Thread(target=function, args=args); thread.start(); return thread
def in_threads(count, function):
    for thread in [spawn(function) for _ in range(count)]: thread.join()
"""

PROGRAMS = {
    "clocks": """
        for name in ("time", "monotonic", "perf_counter"):
            clock, clock_ns = getattr(time, name), getattr(time, name + "_ns")
            began, began_ns = clock(), clock_ns()
            time.sleep(0.02)
            print(clock.__name__, clock() - began > 0.01, clock_ns() - began_ns > 1e7)
        class Clock: now, format, pid = time.time, time.strftime, os.getpid
        print(Clock().format("%%"), Clock().pid() == os.getpid(), attempt(time.sleep, -1))
        for moment in (Clock().now(), time.clock_gettime(time.CLOCK_REALTIME), calendar.timegm(time.gmtime()),
                       time.mktime(time.strptime(time.asctime())), time.mktime(time.strptime(time.ctime())),
                       logging.makeLogRecord({}).created):
            print(abs(moment - time.time()) < 86_400)
        for clock in (time.process_time, time.thread_time):
            end = clock() + 0.005
            while clock() < end: pass
        print("~", time.process_time_ns(), os.times(), resource.getrusage(resource.RUSAGE_SELF))
    """,
    "datetime": """
        class Stamp(datetime.datetime): pass
        for now in (datetime.datetime.now(), datetime.datetime.now(tz=datetime.timezone.utc), Stamp.now(),
                    datetime.datetime.utcnow(), datetime.datetime.today(), datetime.date.today()):
            print(type(now), pickle.loads(pickle.dumps(now)) == now)
            print(abs(time.mktime(now.timetuple()) - time.time()) < 2e5)
            print("~", repr(now))
        print(isinstance(datetime.datetime.min, datetime.datetime), datetime.datetime.__mro__)
    """,
    "timers": """
        events, now = sched.scheduler(), time.monotonic()
        for delay in (0.02, 0.01): events.enterabs(now + delay, 0, print, [delay])
        events.cancel(events.enter(3_600, 0, print)); events.run()
        late, soon = threading.Timer(3_600, print, ["late"]), threading.Timer(0.01, print, ["soon"])
        late.start(); soon.start(); soon.join(); late.join(0.01); print(late.is_alive())
        late.cancel(); late.join(); print(late.is_alive())
    """,
    "threads": """
        local, variable = threading.local(), contextvars.ContextVar("variable", default="unset")
        local.value = 1; variable.set("set")
        def describe():
            print(vars(local), variable.get(), threading.active_count(), threading.current_thread().name)
            print(_thread.get_ident() == threading.current_thread().ident, attempt(threading.current_thread().join))
        thread = spawn(describe); thread.join(); print(attempt(thread.start))
        if sys.version_info >= (3, 14):
            thread = threading.Thread(target=describe, context=contextvars.copy_context())
            thread.start(); thread.join()
        threading.excepthook = lambda failure: print(failure.exc_type)
        spawn(int, "x").join()
        calls = []
        threading.settrace(lambda frame, *_: calls.append(frame.f_code.co_name))
        spawn(attempt, int).join(); threading.settrace(None); print("attempt" in calls)
        flag = []
        threading.Timer(0.01, flag.append, [1]).start()
        while not flag: os.sched_yield()
        class Node:
            @functools.cached_property
            def peers(self): return time.sleep(0.01)
        in_threads(2, lambda: Node().peers)
        done = _thread.allocate_lock(); done.acquire()
        _thread.start_new_thread(lambda: (time.sleep(0.01), done.release()), ()); print(done.acquire())
        print("~", [each.name for each in {threading.main_thread(), *(threading.Thread() for _ in range(9))}])
    """,
    "thread-finalizers": """
        class Connection:
            def __del__(self): time.sleep(0.01); print("closed")
        first, second = threading.local(), threading.local()
        def connect(): first.connection, second.connection = Connection(), Connection()
        for _ in range(2): spawn(connect).join(); print("joined")
    """,
    "file-times": """
        with tempfile.TemporaryDirectory(dir=".") as folder, open(folder + "/lock", "wb", 0) as lock:
            before = os.stat(lock.name); time.sleep(0.05)
            print(0.04 < time.time() - os.path.getmtime(lock.name) < 3_600)
            print(os.stat(lock.name).st_mtime == before.st_mtime)
            lock.write(b"x")
            (entry,) = os.scandir(folder)
            for status in (os.fstat(lock.fileno()), entry.stat(), pathlib.Path(lock.name).lstat()):
                print(before.st_mtime < status.st_mtime, abs(status.st_ctime - time.time()) < 3_600, status.st_size)
                print("~", status[7:], status.st_mtime_ns, status.st_atime)
            os.utime(lock.name, (5, 7)); time.sleep(0.01)
            print(os.path.getmtime(shutil.copy2(lock.name, folder + "/copy")), shutil.rmtree.avoids_symlink_attacks)
    """,
    "locks": """
        for module in (threading, multiprocessing):
            for lock in (module.Lock(), module.RLock(), module.BoundedSemaphore(), module.Condition()):
                order = []
                def hold():
                    with lock: order.append("in"); time.sleep(0.002); order.append("out")
                in_threads(3, hold)
                print(order, attempt(lock.release), lock.acquire(), lock.acquire(False), lock.acquire(timeout=0.01))
            barrier, event = module.Barrier(3), module.Event()
            in_threads(3, barrier.wait); print(attempt(barrier.wait, 0.01), event.wait(0.01))
            threading.Timer(0.01, event.set).start(); print(event.wait())
        for arguments in ((False, 1), (True, -2), (True, None), (True, math.inf)):
            print(attempt(threading.Lock().acquire, *arguments))
        def hold_file():
            with open("lock", "w") as file:
                fcntl.flock(file, fcntl.LOCK_EX); print("in"); time.sleep(0.01); print("out")
        in_threads(3, hold_file)
    """,
    "queues": """
        for jobs in (queue.Queue(1), queue.SimpleQueue(), queue.PriorityQueue(), multiprocessing.Queue(1)):
            spawn(lambda: [jobs.put(number) for number in range(4)])
            print(list(iter(jobs.get, 3)), attempt(jobs.get, timeout=0.01))
        jobs = queue.LifoQueue(1); jobs.put(1); print(attempt(jobs.put, 2, timeout=0.01))
        spawn(lambda: (print(jobs.get()), jobs.task_done())); jobs.join()
        from multiprocessing.pool import ThreadPool
        with ThreadPool(3) as pool:
            print(pool.map(abs, range(-5, 0)), attempt(pool.apply_async(int, ["x"]).get))
            pool.close(); pool.join()
    """,
    "futures": """
        from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, as_completed, wait
        with ThreadPoolExecutor(3) as pool:
            for _ in range(5):
                futures = [pool.submit(abs, number) for number in range(3)]
                print("~", [each.result() for each in (*wait(futures).done, *as_completed(futures))])
            never = Future()
            print(wait([never, pool.submit(time.sleep, 0.01)], return_when=FIRST_COMPLETED).not_done == {never})
            print(attempt(never.result, 0.01), attempt(list, as_completed([never], 0.01)), list(pool.map(abs, [-1])))
    """,
    "asyncio-quorum": """
        async def main():
            for factory in (None, getattr(asyncio, "eager_task_factory", None)):
                asyncio.get_running_loop().set_task_factory(factory)
                for _ in range(4):
                    done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(0, n)) for n in range(3)])
                    print([isinstance(task, asyncio.Task) and isinstance(task, asyncio.Future) for task in done])
                    print("~", [task.result() for task in done])
                votes = [await vote for vote in asyncio.as_completed([asyncio.sleep(0, n) for n in range(30)])]
                print(sorted(votes)); print("~", votes)
        asyncio.run(main())
    """,
    "asyncio-waits": """
        async def main():
            loop, jobs = asyncio.get_running_loop(), asyncio.Queue()
            print(await asyncio.gather(asyncio.wait_for(jobs.get(), 0.01), asyncio.sleep(0, 1), return_exceptions=True))
            loop.call_later(0, print, "cancelled").cancel()
            loop.call_later(0.01, jobs.put_nowait, "later"); print(await asyncio.shield(jobs.get()))
            spawn(loop.call_soon_threadsafe, jobs.put_nowait, "thread"); print(await jobs.get())
            print(await asyncio.to_thread(asyncio.run_coroutine_threadsafe(asyncio.sleep(0.01, 2), loop).result))
            async with asyncio.timeout(0.01), asyncio.TaskGroup() as group: group.create_task(jobs.get())
        print(attempt(asyncio.run, main()))
    """,
    "randomness": """
        print("~", random.random(), random.SystemRandom().random(), secrets.token_hex(), ssl.RAND_bytes(8))
        print("~", getattr(os, "getrandom", os.urandom)(8), tempfile.mktemp(dir=""), os.getpid(), os.getppid())
        for name in sorted(vars(uuid).keys() & {"uuid1", "uuid4", "uuid6", "uuid7", "uuid8"}):
            values = [getattr(uuid, name)() for _ in range(20)]
            print(values[0].version, len(set(values))); print("~", values[0])
        random.seed(1); print(random.random(), random.Random("a").random(), attempt(os.urandom, -1))
    """,
    "signals": """
        signal.signal(signal.SIGTERM, lambda number, _: print("handled", number))
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.raise_signal(signal.SIGTERM)
        print(attempt(signal.raise_signal, signal.SIGINT), os.getpgid(os.getpid()) == os.getpgrp())
        async def main():
            received = asyncio.Event()
            asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, received.set)
            signal.raise_signal(signal.SIGHUP); print(await received.wait())
        asyncio.run(main())
        handlers = []
        signal.signal(signal.SIGTERM, lambda *_: handlers.append(threading.current_thread().name))
        spawn(_thread.interrupt_main, signal.SIGTERM)
        while not handlers: time.sleep(0.01)
        print(handlers, signal.getitimer(signal.ITIMER_PROF))
        print(attempt(lambda: os.close(vars(os)["pidfd_open"](os.getpid(), 0))))
    """,
    "pipes": """
        def open_pipe():
            read_end, write_end = os.pipe()
            threading.Timer(0.01, lambda: (os.write(write_end, b"a\\xe9\\n"), os.close(write_end))).start()
            return read_end
        print(ascii(open(open_pipe(), encoding="latin-1").read()), io.FileIO(open_pipe()).read())
        print(os.readv(open_pipe(), [bytearray(9)]), isinstance(sys.stderr.buffer, io.FileIO))
        shared, lines = open(open_pipe(), "rb"), []
        in_threads(3, lambda: lines.append(shared.readline())); print(sorted(lines))
        poll = select.poll(); poll.register(shared, select.POLLIN); print(poll.poll()[0][1])
        with selectors.DefaultSelector() as selector:
            selector.register(os.pipe()[0], selectors.EVENT_READ); print(selector.select(0.01))
            selector.register(open_pipe(), selectors.EVENT_READ, "ready"); print(selector.select()[0][0].data)
        print(attempt(select.select, [], [], [], -1), select.select([], [], [], 0.01))
        print(sys.stdin, sys.stdin.errors, sys.stdin.isatty(), sys.stdin.seekable())
    """,
    "alarms": """
        ticks, held = queue.SimpleQueue(), threading.Lock(); held.acquire()
        signal.signal(signal.SIGALRM, lambda number, frame: ticks.put(number))
        print(signal.alarm(3_600), signal.alarm(0) > 0, signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005))
        print([ticks.get() for _ in range(3)], signal.pause())
        for wait in (time.sleep, lambda s: held.acquire(timeout=s), lambda s: select.select([], [], [], s)):
            began = time.monotonic(); print(wait(0.03), time.monotonic() - began > 0.025)
        signal.alarm(0); signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
        def spin():
            while time.time(): pass
        for wait in (held.acquire, spin, lambda: time.sleep(3_600), lambda: os.read(os.pipe()[0], 1)):
            print(attempt(lambda: (signal.setitimer(signal.ITIMER_REAL, 0.005), wait())))
        held.release(); print(held.locked(), signal.getitimer(signal.ITIMER_REAL))
    """,
    "sqlite": """
        attempt(os.remove, "db"); attempt(os.remove, "db-journal")
        db = sqlite3.connect("db", timeout=0.01, check_same_thread=False)
        db.execute("CREATE TABLE ids (n INTEGER PRIMARY KEY)")
        def insert():
            with sqlite3.connect("db", timeout=3_600) as own:
                own.execute("INSERT INTO ids DEFAULT VALUES"); time.sleep(0.01)
        in_threads(3, insert); print(db.execute("SELECT n FROM ids").fetchall())
        in_threads(40, lambda: db.executescript("SELECT CURRENT_TIMESTAMP"))
        (now,) = db.execute("SELECT strftime('%s', 'now')").fetchone()
        print(abs(int(now) - time.time()) < 86_400)
        print("~", db.execute("SELECT random(), randomblob(4)").fetchone())
        holder = sqlite3.connect("db").execute("BEGIN EXCLUSIVE"); print(attempt(db.execute, "DELETE FROM ids"))
    """,
}
# The symbols must be hidden before the import.
PROGRAMS["sqlite-without-symbols"] = "        ctypes.CDLL = lambda path: None; import sqlite3 as sql"
PROGRAMS["sqlite-without-symbols"] += PROGRAMS["sqlite"].replace("sqlite3.", "sql.")

# Each of these copies its input to its output.
READERS = {
    "lines": "for line in sys.stdin: print(line.strip())",
    "input": "with contextlib.suppress(EOFError):\n while True: print(input())",
    "fileinput": "for line in fileinput.input(): print(line.strip())",
    "open": "for line in open(0, 'rb'): print(line.decode().strip())",
    "dup": "for line in os.fdopen(os.dup(sys.stdin.fileno())): print(line.strip())",
    "path": "for line in pathlib.Path('/dev/stdin').open(): print(line.strip())",
    "rewrap": "for line in io.TextIOWrapper(sys.stdin.detach(), 'utf-8'): print(line.strip())",
    "read": "while os.write(1, os.read(0, 1000)): pass",
    "spin": "while not select.select([0], [], [], 0)[0] or os.write(1, os.read(0, 1000)): pass",
    "poll": "p = select.poll(); p.register(0, select.POLLIN)\nwhile p.poll() and os.write(1, os.read(0, 1000)): pass",
    "executor": """
        async def main():
            while line := await asyncio.to_thread(sys.stdin.readline): print(line.strip())
        asyncio.run(main())
    """,
    "streams": """
        async def main():
            loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
            await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
            writer, _ = await loop.connect_write_pipe(asyncio.Protocol, sys.stdout)
            async for line in reader: writer.write(line)
        asyncio.run(main())
    """,
    "after-main": "spawn(lambda: [print(line.strip()) for line in sys.stdin])",
}

# Statement -> the feature that the refusal names
REFUSED = {
    "socket.socket().bind(('127.0.0.1', 0))": "a socket",
    "subprocess.run(['true'])": "a subprocess",
    "asyncio.run(asyncio.create_subprocess_exec('true'))": "a subprocess",
    "multiprocessing.get_context('fork').Process().start()": "a subprocess",
    "multiprocessing.get_context('spawn').Process().start()": "a subprocess",
    "multiprocessing.get_context('forkserver').Process().start()": "a subprocess",
    "import concurrent.futures as futures; futures.ProcessPoolExecutor().submit(int)": "a subprocess",
    "import multiprocessing.shared_memory as memory; memory.SharedMemory('faultline-test')": "shared memory",
    "os.execlp('true', 'true')": "os.exec",
    "signal.setitimer(signal.ITIMER_PROF, 1)": "a timer of CPU time",
    "signal.sigwait([signal.SIGTERM])": "signal.sigwait",
    "signal.raise_signal(signal.SIGSTOP)": "SIGSTOP",
    "import uvloop": "uvloop",
}
