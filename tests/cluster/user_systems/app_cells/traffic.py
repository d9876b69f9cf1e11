"""`Traffic`: an application whose requests a test writes by hand. The real decoders record them."""

from msgspec.structs import replace

from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.server_file.model import Check, Server, ServerFile
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import (
    KIND_USER_NODES,
    PHASE_RUNNING,
    CrashObserved,
    DriverStopped,
    PhaseChanged,
)
from cluster.telemetry.events import CheckStatusChanged, FaultBegan
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.app_cells.plan import build_plan
from cluster.user_systems.app_cells.runs import Run
from cluster.user_systems.application.aims import Aim, Aims
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.application.requests import RequestLog
from cluster.user_systems.application.work import WorkTally
from tests.cluster.user_systems.decoding.conversations import READY, STARTUP, pg, resp

DB, WORKER, USER = "n1", "n2", "n3"
FILE = ServerFile(
    path="shop.toml",
    servers=(
        Server(node=DB, name="db", group="db", command=()),
        Server(node=WORKER, name="worker", group="worker", command=()),
        Server(node=USER, name="user", group="user", command=(), is_driver=True),
    ),
    checks=(Check(node="check-paid", name="paid", group="paid", command=()),),
)


class Traffic:
    """With a `fault`, `struck` gets the text of the request that it strikes."""

    def __init__(self, fault=None, passwords=()):
        self._now_us = SECOND
        self._tally = WorkTally(FILE.servers)
        self._tally.is_counting = True
        self._log = RequestLog(self._tally, is_recording=True, keeps_values=True, passwords=passwords)
        self._aims = Aims(self._tally)
        opened = build_opened_event(run="sim", seed=0, nodes=FILE.nodes, voters=FILE.nodes, policy=Policy())
        self._items = [
            replace(opened, kind=KIND_USER_NODES, checks=("paid",)),
            PhaseChanged(self._now_us, PHASE_RUNNING),
        ]
        self.struck = []
        if fault:
            self._aims.arm(Aim(0, fault.verb, fault.targets, Pattern.parse(fault.after)))

    def talk(self, *data, source=WORKER):
        """Send and receive in turn on a new connection, until a fault resets it."""

        def handle_write(write, exchanges):
            aim = self._aims.find(source, write, exchanges[-1].point)
            if aim and (strike := self._aims.prepare(aim, write, exchanges, self._inject)):
                self._aims.strike(strike, self._inject)

        reader = self._log.open(Route(source, f"{DB}.client"), handle_write)
        for index, chunk in enumerate(data):
            self._now_us += MS
            if not (reader.read_received if index % 2 else reader.read_sent)(chunk, self._now_us):
                return reader
            if reader.must_reset:
                reader.fail(self._now_us)
                return reader
        return reader

    def _inject(self, strike):
        self.struck.append((self._now_us, strike.exchange.request.text))
        node = strike.exchange.attempt.route.source
        verb = strike.aim.verb
        self._items.append(FaultBegan(self._now_us, 1, verb, f"{verb} {node}", verb, (node,), 0, "script"))
        self._items.append(CrashObserved(self._now_us, node, request=strike.exchange.id))
        return True

    def transact(self, *statements):
        """Run the statements in one transaction of PostgreSQL."""
        data = [STARTUP, pg("R", bytes(4)) + READY]
        for statement in ("BEGIN", *statements):
            tag = "BEGIN" if statement == "BEGIN" else f"{statement.split()[0]} 1"
            data += [pg("Q", statement), pg("C", tag) + pg("Z", b"T")]
        self.talk(*data, pg("Q", "COMMIT"), pg("C", "COMMIT") + READY)

    def query(self, statement):
        """Run a statement of PostgreSQL that commits by itself."""
        self.talk(STARTUP, pg("R", bytes(4)) + READY, pg("Q", statement), pg("C", f"{statement.split()[0]} 1") + READY)

    def call(self, *words, reply=b"+OK\r\n", source=WORKER):
        """Send one command of Redis, and return the time of its reply."""
        self.talk(resp(*words), reply, source=source)
        return self._now_us

    def stop_driver(self):
        self._now_us += MS
        self._items.append(DriverStopped(self._now_us, USER, "SIGTERM"))

    def finish(self, evidence=""):
        """With `evidence`, the check fails."""
        self._now_us += MS
        self._items += self._log.take(self._now_us)
        if evidence:
            self._items.append(CheckStatusChanged(self._now_us, "paid", "violated", evidence, 1))
        result = RunChecked(self._now_us, work=self._tally.summarize(self._now_us))
        return Run(items=[*self._items, result], verdict=Verdict.PASS, reason="")

    def plan(self, *only):
        return build_plan(FILE, self.finish(), 35 * SECOND, only)


def find_cell(plan, name):
    [cell] = [cell for cell in plan.cells if cell.describe() == name]
    return cell
