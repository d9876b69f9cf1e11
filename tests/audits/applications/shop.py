"""The audited application, which charges for orders. `main` takes a role, and then parameters as NAME=VALUE.

The shop promises to charge no order twice, to book both halves of a charge or neither, and to keep working after a
fault. Without a queue, it also charges every order that it has confirmed. With one, a fault may lose a job.

A table starts about a hundred of these processes, so the module imports only what is built into the interpreter.
"""

import _socket
import _thread
import os
import sys
import time

ORDER_INTERVAL_S = 0.5
POLL_INTERVAL_S = 0.7  # longer than the above, so that a worker's polls both find work and find none
STORE_TIMEOUT_S = 2
API_TIMEOUT_S = 5
LEASE_S = 3
ATTEMPTS = 3
POOL_SLOTS = {"leaks": 8, "leaks-slowly": 18}  # these pools are empty four and nine seconds after an error
STOCK = {"sells-out": 16, "sells-out-late": 30}  # before and after the end of a table's baseline
JOB_S = 0.8  # in a pool, so that two threads keep up with the orders, and one does not
SETTLE_INTERVAL_S = 25  # longer than the rest of a short run, so that the check fails at first
LOADED_ORDERS = 30
ORDER_COUNTS = {"finite": 24, "quits": 24, "suite": 12}
FOREVER_S = 10**6
BREAKER_S = {"breaker": 3, "limiter": 20, "breaker-45s": 45, "breaker-2min": 120, "stuck-breaker": FOREVER_S}
# The API's responses, if they are not the usual ones. The text of a redirect is also its target.
CONFIRMATIONS = {
    "see-other": (303, "/orders/ORDER"),
    "stuck-see-other": (303, "/orders/ORDER"),
    "ok-false": (200, '{"ok": true, "id": "ORDER"}'),
    "stuck-ok-false": (200, '{"ok": true, "id": "ORDER"}'),
}
REJECTIONS = {
    "redirects": (302, "/error"),
    "stuck-redirect": (302, "/error"),
    "see-other": (303, "/error"),
    "stuck-see-other": (303, "/error"),
    "error-in-200": (200, "error"),
    "stuck-error-in-200": (200, "error"),
    "ok-false": (200, '{"ok": false, "id": "ORDER"}'),
    "stuck-ok-false": (200, '{"ok": false, "id": "ORDER"}'),
    "limiter": (429, "slow down"),
    "stuck-limiter": (429, "slow down"),
}


def wait(seconds):
    time.sleep(seconds)  # allow(sleep): the application runs in virtual time


def append_line(path, line):
    with open(path, "a") as file:
        file.write(line + "\n")


def read_lines(path):
    if not os.path.exists(path):
        return []
    with open(path) as file:
        return file.read().splitlines()


# ---- connections ----------------------------------------------------------------------------------------------------


class Connection:
    """Connects when it first sends. After any error it closes, so a late response is never taken for the next one."""

    def __init__(self, port=0, timeout_s=STORE_TIMEOUT_S, socket=None):
        self._port = int(port)
        self._timeout_s = timeout_s
        self._socket = socket
        self._buffer = b""

    def exchange(self, request):
        try:
            if self._socket is None:
                self._socket = _socket.socket()
                self._socket.settimeout(self._timeout_s)
                self._socket.connect(("127.0.0.1", self._port))
                self.log_in()
            self.send(request)
            return self.read_response()
        except OSError:
            self.close()
            raise

    def log_in(self):
        pass

    def send(self, data):
        self._socket.sendall(data)

    def close(self):
        if self._socket is not None:
            self._socket.close()
        self._socket = None
        self._buffer = b""

    def read(self, size):
        while len(self._buffer) < size:
            self._receive()
        data = self._buffer[:size]
        self._buffer = self._buffer[size:]
        return data

    def read_until(self, end):
        while end not in self._buffer:
            self._receive()
        data, _, self._buffer = self._buffer.partition(end)
        return data.decode()

    def _receive(self):
        chunk = self._socket.recv(65536)
        if not chunk:
            raise ConnectionResetError("the peer closed the connection")
        self._buffer += chunk


class Http(Connection):
    def request(self, method, path, body=""):
        """Return the status and the body of the response."""
        return self.exchange(format_http(f"{method} {path} HTTP/1.1\r\nHost: shop", body))

    def read_response(self):
        words, body = self.read_message()
        return int(words[1]), body

    def read_message(self):
        head = self.read_until(b"\r\n\r\n")
        size = int(head.rpartition("Content-Length: ")[2])
        return head.split(), self.read(size).decode()


def format_http(head, body):
    return f"{head}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def format_response(status, text):
    head = f"HTTP/1.1 {status} Status"
    if 300 <= status < 400:
        head += f"\r\nLocation: {text}"
    if text.startswith("{"):
        head += "\r\nContent-Type: application/json"
    return format_http(head, text)


class Died(Exception):
    """Ends a program's loop, although its process stays up."""


def serve_http(port, handle):
    """Call `handle(path, body)` for one request at a time, until it raises `Died`."""
    listener = _socket.socket()
    listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
    listener.bind(("127.0.0.1", int(port)))
    listener.listen(64)
    lock = _thread.allocate_lock()
    has_died = False

    def serve_connection(connection):
        nonlocal has_died
        try:
            while not has_died:
                words, body = connection.read_message()
                with lock:
                    status, text = handle(words[1], body)
                connection.send(format_response(status, text))
        except Died:
            has_died = True
        except OSError:
            pass  # the caller has gone
        connection.close()

    while not has_died:
        descriptor, _ = listener._accept()
        _thread.start_new_thread(serve_connection, (Http(socket=_socket.socket(fileno=descriptor)),))
    listener.close()
    raise Died


# ---- the stores' clients --------------------------------------------------------------------------------------------


class HttpStore(Http):
    def call(self, operation, value=""):
        method = "GET" if operation == "price" else "POST"
        return self.request(method, f"/{operation}", value)[1]

    def charge(self, order, has_key):
        self.call("charge-once" if has_key else "charge", order)

    def read_price(self):
        self.call("price")

    def enqueue(self, order):
        self.call("enqueue", order)

    def take(self):
        return self.call("take")

    def lead(self, name):
        return self.call("lease", name) == name

    def resign(self):
        pass  # the lease runs out

    def list_charges(self):
        return self.call("charges").split()


class RpcStore(HttpStore):
    def call(self, operation, value=""):
        body = f'{{"jsonrpc": "2.0", "id": 1, "method": "{operation}", "params": ["{value}"]}}'
        return find_json_string(self.request("POST", "/rpc", body)[1], "result")


def find_json_string(text, key):
    """Return the first string after `key`, or "" if none follows."""
    rest = text.partition(f'"{key}"')[2]
    return rest.partition('"')[2].partition('"')[0]


class RedisStore(Connection):
    LEASE_SCRIPT = (
        "if (redis.call('GET', KEYS[1]) or ARGV[1]) ~= ARGV[1] then return 0 end "
        "redis.call('SET', KEYS[1], ARGV[1], 'EX', ARGV[2]) return 1"
    )

    def call(self, *words):
        parts = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        return self.exchange(f"*{len(words)}\r\n{parts}".encode())

    def read_response(self):
        line = self.read_until(b"\r\n")
        kind, value = line[0], line[1:]
        if kind == "-":
            raise OSError(value)
        if value == "-1":
            return None
        if kind == "*":
            return [self.read_response() for _ in range(int(value))]
        if kind == "$":
            return self.read_until(b"\r\n")
        return value

    def charge(self, order, has_key):
        if has_key:
            self.call("SADD", "keyed-charges", order)
        else:
            self.call("RPUSH", "charges", order)

    def read_price(self):
        self.call("GET", "price")

    def enqueue(self, order):
        self.call("RPUSH", "jobs", order)

    def take(self):
        found = self.call("BLPOP", "jobs", "1")
        return found[1] if found else ""

    def lead(self, name):
        return self.call("EVAL", self.LEASE_SCRIPT, "1", "leader", name, str(LEASE_S)) == "1"

    def resign(self):
        pass  # the lease runs out

    def list_charges(self):
        return self.call("LRANGE", "charges", "0", "-1") + self.call("SMEMBERS", "keyed-charges")


class PostgresStore(Connection):
    SCHEMA = (
        "CREATE TABLE charges (id text, key text UNIQUE); CREATE TABLE credits (id text, key text UNIQUE); "
        "CREATE TABLE jobs (id text)"
    )
    _lock_session = None

    def log_in(self):
        hello = b"\0\3\0\0user\0postgres\0\0"
        self.send((len(hello) + 4).to_bytes(4) + hello)
        self.read_response()

    def query(self, sql):
        """Return the values of a result that has one column."""
        return self.exchange(b"Q" + (len(sql) + 5).to_bytes(4) + sql.encode() + b"\0")

    def read_response(self):
        values = []
        while True:
            kind = self.read(1)
            body = self.read(int.from_bytes(self.read(4)) - 4)
            if kind == b"E":
                raise OSError(body)
            if kind == b"D":
                values.append(body[6:].decode())
            if kind == b"Z":
                return values

    def charge(self, order, has_key):
        self.query(format_insert("charges", order, has_key))

    def read_price(self):
        self.query("SELECT count(*) FROM credits")

    def enqueue(self, order):
        self.query(f"INSERT INTO jobs VALUES ('{order}')")  # noqa: S608

    def take(self):
        return "".join(self.query("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING id"))

    def lead(self, _name):
        """Wait for a lock, in a session of its own. A standby times out here again and again."""
        if self._lock_session is None:
            session = PostgresStore(self._port)
            session.query("SELECT pg_advisory_lock(1)")
            self._lock_session = session
        return True

    def resign(self):
        if self._lock_session is not None:
            self._lock_session.close()
        self._lock_session = None

    def list_charges(self):
        return self.query("SELECT id FROM charges")


class TransactionStore(PostgresStore):
    def charge(self, order, has_key):
        for statement in self.list_statements(order, has_key):
            self.query(statement)
        self.query("COMMIT")

    def list_statements(self, order, has_key):
        return ["BEGIN", format_insert("charges", order, has_key), format_insert("credits", order, has_key)]

    def list_halves(self):
        return self.query("SELECT id FROM charges a FULL JOIN credits b USING (id) WHERE a.id IS NULL OR b.id IS NULL")


def format_insert(table, order, has_key):
    if has_key:
        return f"INSERT INTO {table} VALUES ('{order}', '{order}') ON CONFLICT DO NOTHING"  # noqa: S608
    return f"INSERT INTO {table} VALUES ('{order}')"  # noqa: S608


STORES = {
    "http": HttpStore,
    "json-rpc": RpcStore,
    "redis": RedisStore,
    "postgres": PostgresStore,
    "transactions": TransactionStore,
}


# ---- reactions to errors --------------------------------------------------------------------------------------------


def retry(action, errors=OSError):
    for _ in range(ATTEMPTS - 1):
        try:
            return action()
        except errors:
            wait(0.2)
    return action()


def open_store(options):
    return STORES[options["store"]](options["store_port"])


def insist(action, *arguments):
    """Repeat an idempotent action until it succeeds."""
    while True:
        try:
            return action(*arguments)
        except OSError:
            wait(POLL_INTERVAL_S)


class Cashier:
    """Charges for orders, and has the variant's reaction. It runs in the driver, in the API or in the workers."""

    def __init__(self, options):
        self.store = open_store(options)
        self.reaction = options["reaction"]
        self.has_failed = False
        self._spool = options["data"] + "/spool"
        self._unsettled = options["data"] + "/unsettled"
        # Without a queue, the price is the second method that shares the path of JSON-RPC.
        has_second_method = options["store"] == "json-rpc" and options["shape"] in ("direct", "api")
        self._reads_price = self.reaction == "fallback" or has_second_method
        self._free_slots = POOL_SLOTS.get(self.reaction, 1)
        self._open_until_s = 0

    @property
    def rest_s(self):
        """How long the cashier will take no orders, because its breaker is open or its pool is empty."""
        if self._free_slots == 0:
            return FOREVER_S
        return max(0, self._open_until_s - time.monotonic())

    def charge(self, order):
        """Raise `OSError` if the order may not have been charged. The caller must then call `react`."""
        if self.reaction in POOL_SLOTS and self.has_failed:
            self._free_slots -= 1
        if self._reads_price:
            self._read_price()
        match self.reaction:
            case "retries":
                retry(lambda: self.store.charge(order, has_key=False))
            case "retries-timeouts":
                retry(lambda: self.store.charge(order, has_key=False), TimeoutError)
            case "retries-with-key":
                retry(lambda: self.store.charge(order, has_key=True))
            case "repeats-statement":
                for statement in self.store.list_statements(order, has_key=False):
                    retry(lambda statement=statement: self.store.query(statement))
                self.store.query("COMMIT")
            case "repeats-transaction":
                retry(lambda: [self.store.query(each) for each in self.store.list_statements(order, has_key=False)])
                self.store.query("COMMIT")  # never repeated, because it may have succeeded
            case "spools":
                self._charge_through_spool(order)
            case "settles-late":
                self._charge_or_postpone(order)
            case "skips-charges" if self.has_failed:
                pass
            case _:
                self.store.charge(order, has_key=False)

    def _read_price(self):
        try:
            self.store.read_price()
        except OSError:  # the list price will do: for this order or, with the fallback, from now on
            self._reads_price = self.reaction != "fallback"

    def _charge_through_spool(self, order):
        append_line(self._spool, order)
        try:
            for spooled in read_lines(self._spool):
                self.store.charge(spooled, has_key=True)
        except OSError:
            return  # the next order tries again
        os.remove(self._spool)

    def _charge_or_postpone(self, order):
        try:
            self.store.charge(order, has_key=True)
        except OSError:
            append_line(self._unsettled, order)

    def settle_postponed(self):
        settled = 0
        while True:
            wait(SETTLE_INTERVAL_S)
            for order in read_lines(self._unsettled)[settled:]:
                insist(self.store.charge, order, True)
                settled += 1

    def react(self):
        self.has_failed = True
        self._open_until_s = time.monotonic() + BREAKER_S.get(self.reaction, 0)
        if self.reaction == "exits":
            os._exit(1)
        if self.reaction in ("hangs", "hangs-with-heartbeat"):
            wait(FOREVER_S)
        if self.reaction == "dies":
            self.store.resign()
            raise Died

    def try_charge(self, order):
        try:
            self.charge(order)
        except OSError:
            self.react()
            return False
        return True


# ---- roles ----------------------------------------------------------------------------------------------------------


class Bank:
    """The store that speaks HTTP and JSON-RPC. Only its charges survive a restart."""

    def __init__(self, path):
        self._path = path
        self._jobs = []
        self._leader = ""
        self._lease_end_s = 0

    def handle(self, path, body):
        if path == "/rpc":
            result = self._perform(find_json_string(body, "method"), find_json_string(body, "params"))
            value = f'"{result}"' if result else "null"
            return 200, f'{{"jsonrpc": "2.0", "id": 1, "result": {value}}}'
        result = self._perform(path[1:], body)
        if path == "/lease" and result != body:
            return 409, result
        return (200 if result else 204), result

    def _perform(self, operation, value):
        match operation:
            case "charge":
                append_line(self._path, value)
            case "charge-once" if value not in read_lines(self._path):
                append_line(self._path, value)
            case "charges":
                return " ".join(read_lines(self._path))
            case "enqueue":
                self._jobs.append(value)
            case "take":
                return self._jobs.pop(0) if self._jobs else ""
            case "lease":
                if value == self._leader or time.monotonic() > self._lease_end_s:
                    self._leader = value
                    self._lease_end_s = time.monotonic() + LEASE_S
                return self._leader
        return "ok"


def run_bank(options):
    serve_http(options["port"], Bank(options["data"] + "/charges").handle)


def run_api(options):
    cashier = Cashier(options)
    reaction = cashier.reaction
    sold_path = options["data"] + "/sold"
    if reaction == "settles-late":
        _thread.start_new_thread(Cashier(options).settle_postponed, ())

    def handle(_path, order):
        rejection = format_answer(REJECTIONS.get(reaction, (502, "error")), order)
        if cashier.rest_s:
            return REJECTIONS.get(reaction, (503, "try later"))
        if cashier.has_failed and reaction.startswith("stuck-"):
            return rejection
        if reaction in STOCK and len(read_lines(sold_path)) >= STOCK[reaction]:
            return 409, "sold out"
        if not cashier.try_charge(order):
            return rejection
        if reaction in STOCK:
            append_line(sold_path, order)
        return format_confirmation(reaction, order)

    serve_http(options["port"], handle)


def format_answer(answer, order):
    status, text = answer
    return status, text.replace("ORDER", order)


def format_confirmation(reaction, order):
    return format_answer(CONFIRMATIONS.get(reaction, (200, "ok")), order)


def run_worker(options):
    reaction = options["reaction"]
    if reaction in ("heartbeat", "hangs-with-heartbeat"):
        _thread.start_new_thread(send_heartbeats, (options,))
    if reaction in ("pool", "half-pool-dies"):
        deaths = [True] if reaction == "half-pool-dies" else []
        _thread.start_new_thread(work_in_pool, (options, deaths))
        work_in_pool(options, deaths)
        raise Died
    work_alone(options)


def send_heartbeats(options):
    store = open_store(options)
    while True:
        try_to_lead(store, options["name"])
        wait(1)


def work_in_pool(options, deaths):
    """Return at an error, if one of the pool's `deaths` is left."""
    store = open_store(options)
    while True:
        try:
            if order := store.take():
                store.charge(order, has_key=False)
                wait(JOB_S)
            else:
                wait(POLL_INTERVAL_S)
        except OSError:
            if deaths:
                deaths.pop()
                return
            wait(POLL_INTERVAL_S)


def work_alone(options):
    cashier = Cashier(options)
    while True:
        wait(cashier.rest_s)
        if options["shape"] == "standby" and not try_to_lead(cashier.store, options["name"]):
            wait(POLL_INTERVAL_S)
            continue
        try:
            if order := cashier.store.take():
                cashier.charge(order)
            else:
                wait(POLL_INTERVAL_S)
        except OSError:
            cashier.react()
            cashier.store.resign()
            wait(POLL_INTERVAL_S)


def try_to_lead(store, name):
    try:
        return store.lead(name)
    except OSError:
        return False  # only the active worker has the variant's reaction


def build_buyer(options):
    """Return a function that places an order, and returns whether the shop has confirmed it."""
    cashier = Cashier(options)
    api = Http(options.get("api_port", 0), API_TIMEOUT_S)

    def charge(order):
        wait(cashier.rest_s)
        return cashier.try_charge(order)

    def call_api(order):
        status, text = api.request("POST", "/orders", order)
        if cashier.reaction == "stuck-error-in-200":  # this buyer trusts the status, so that a check shows the harm
            return status == 200
        return (status, text) == format_confirmation(cashier.reaction, order)

    def enqueue(order):
        cashier.store.enqueue(order)
        return True

    return {"direct": charge, "api": call_api}.get(options["shape"], enqueue)


def run_driver(options):
    buy = build_buyer(options)
    driver = options["driver"]
    placed_path = options["data"] + "/placed"
    # A restarted driver continues its numbers, so that it never places an order twice.
    for number in range(len(read_lines(placed_path)), ORDER_COUNTS.get(driver, 10**6)):
        order = f"A{1000 + number}"
        append_line(placed_path, order)
        try:
            is_confirmed = buy(order)
        except OSError:
            is_confirmed = False
        if is_confirmed:
            append_line(options["data"] + "/confirmed", order)
        elif driver == "quits":
            return
        elif driver in ("exits", "suite"):
            sys.exit(f"order {order} failed")
        wait(ORDER_INTERVAL_S)


def run_loader(options):
    """Import some old orders, and then stay up with nothing to do."""
    store = open_store(options)
    for number in range(LOADED_ORDERS):
        insist(store.charge, f"L{1000 + number}", True)
        wait(0.2)
    wait(FOREVER_S)


def run_schema(options):
    PostgresStore(options["store_port"]).query(PostgresStore.SCHEMA)


def run_check(options):
    # An order moves from the spool to the store, and is confirmed last. In this order, the reads cannot miss it.
    confirmed = read_lines(options["driver_data"] + "/confirmed")
    spooled = read_lines(options["cashier_data"] + "/spool")
    store = open_store(options)
    charges = store.list_charges()
    problems = [f"{order} was charged twice" for order in sorted(set(charges)) if charges.count(order) > 1]
    if options["store"] == "transactions":
        problems += [f"{order} was only half booked" for order in store.list_halves()]
    if options["shape"] in ("direct", "api"):
        problems += [f"{order} was confirmed, but not charged" for order in confirmed if order not in charges + spooled]
    sys.stdout.write("\n".join(problems))


ROLES = {
    "bank": run_bank,
    "api": run_api,
    "worker": run_worker,
    "driver": run_driver,
    "loader": run_loader,
    "schema": run_schema,
    "check": run_check,
}


def main():
    role, *arguments = sys.argv[1:]
    try:
        ROLES[role](dict(argument.split("=", 1) for argument in arguments))
    except Died:
        wait(FOREVER_S)
