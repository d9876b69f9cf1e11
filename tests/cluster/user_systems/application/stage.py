"""`Stage`: an application whose traffic, faults and exits a test writes by hand, in virtual time."""

from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.server_file.model import Server
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged, UnexpectedExit
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.aims import Aim, Aims
from cluster.user_systems.application.ending import Ending
from cluster.user_systems.application.evidence import Evidence
from cluster.user_systems.application.exits import ExitPolicy
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.application.requests import RequestLog
from cluster.user_systems.application.runtime import Runtime
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.protocol.control import ProblemKind

API, STANDBY, WORKER, USER = "n1", "n2", "n3", "n4"


class Stage:
    def __init__(self, on_exit="fail", is_old_repro=False, driver_ports=(), declared=None, **options):
        servers = [
            Server(node=API, name="api", group="api", command=()),
            Server(node=STANDBY, name="standby", group="standby", command=()),
            Server(node=WORKER, name="worker", group="worker", command=(), depends_on=(API,)),
            Server(
                node=USER, name="user", group="user", command=(), is_driver=True, on_exit=on_exit, ports=driver_ports
            ),
        ]
        servers = [replace(server, **(declared or {}).get(server.name, {})) for server in servers]
        self.now_us = SECOND
        self.tally = WorkTally(servers)
        self.tally.is_counting = True
        self.aims = Aims(self.tally, is_old_repro=is_old_repro)
        self.log = RequestLog(self.tally, self.aims, is_recording=False, keeps_values=True, passwords=())
        self.faults = FaultHistory()
        options = {"has_refined_recovery": True, "observes_recovery": True, **options}
        options = UserNodeOptions(command=(), init_timeout_us=30 * SECOND, **options)
        self.servers = servers
        self.declared = declared
        self.exits = ExitPolicy(servers, self.faults, options, is_application=True)
        self.ending = Ending(servers, self.faults, self.exits, options)
        self.down = set()
        self.problems = []
        self.struck = []
        self.restarted = set()

    def sleep(self, seconds):
        self.now_us += round(seconds * SECOND)

    def connect(self, source=USER, target=API):
        def handle_write(write, exchanges):
            aim = self.aims.find(source, write, exchanges[-1].point)
            if aim and (strike := self.aims.prepare(aim, write, exchanges, self._inject)):
                self.aims.strike(strike, self._inject)
            self.aims.record(source, write, self.now_us)

        return self.log.open(Route(source, f"{target}.client"), handle_write)

    def _inject(self, strike):
        self.struck.append(strike.exchange.request.text)
        return True

    def arm(self, verb, after):
        aim = Aim(len(self.aims.waiting), verb, (USER,), Pattern.parse(after))
        self.aims.arm(aim)
        return aim

    def talk(self, *data, **ends):
        """Send and receive in turn on a new connection, which stays open."""
        reader = self.connect(**ends)
        for index, chunk in enumerate(data):
            (reader.read_received if index % 2 else reader.read_sent)(chunk, self.now_us)
            self.now_us += MS
        return reader

    def http(self, request, status, count=1, after_s=0, sent="", body="", header="", **ends):
        """With the status None, the caller gives up after `after_s`. `body` and `header` are the response's."""
        for _ in range(count):
            reader = self.talk(f"{request} HTTP/1.1\r\nContent-Length: {len(sent)}\r\n\r\n{sent}".encode(), **ends)
            self.sleep(after_s)
            if status:
                head = [f"HTTP/1.1 {status} X", *([header] if header else []), f"Content-Length: {len(body)}"]
                reader.read_received("\r\n".join([*head, "", body]).encode(), self.now_us)
            reader.close(self.now_us)

    def fault(self, verb="crash", for_s=1, by="script", target=API):
        began = FaultBegan(self.now_us, 1, verb, verb, verb, (target,), 0, by)
        self.sleep(for_s)
        for event in (began, FaultEnded(self.now_us, 1, "expired", "")):
            self.tally.handle_fault(event)
            self.faults.handle_event(event)

    def start(self, node=USER):
        self.exits.record_process(ProcessChanged(self.now_us, node, "starting", 0, self.now_us, "started"))

    def exit(self, code, node=USER):
        event = UnexpectedExit(self.now_us, node, 0, "", "", code, ("1 failed",), crashed=bool(code))
        return self.exits.decide(event, has_stack_trace=False).action

    @property
    def since_fault_s(self):
        return (self.now_us - self.faults.healed_us) / SECOND

    def end(self, drive=lambda: None, run_control=None):
        """Take the last steps, and call `drive` twice a second meanwhile. Return the violation's text, or ""."""
        self._perform(self.ending.list_steps(self._build_runtime(run_control)), drive)
        self._perform(self.ending.list_last_steps(is_violated=False), drive)
        return "".join(problem.text for problem in self.problems if problem.kind is ProblemKind.DEAD)

    def end_control(self, drive, goal):
        self._perform(self.ending.list_control_steps(self._build_runtime(None), goal), drive)
        return self.ending.control

    def _build_runtime(self, run_control):
        return Runtime(
            now_us=lambda: self.now_us,
            are_ready=lambda: True,
            is_running=lambda node: node not in self.down,
            stays_down=self.down.__contains__,
            stop_drivers=lambda: self.down.add(USER),
            restart=self.restarted.add,
            read_work=lambda: self.work,
            report=self.problems.append,
            run_control=run_control,
        )

    def _perform(self, steps, drive):
        for wait in steps:
            deadline_us = self.now_us + wait.timeout_us
            while not wait.until() and self.now_us < deadline_us:
                drive()
                self.sleep(0.5)

    @property
    def doubt(self):
        """Why the `recovery` check is unknown, or ""."""
        return "".join(problem.text for problem in self.problems if problem.kind is ProblemKind.UNRECOVERED)

    @property
    def work(self):
        return self.tally.summarize(self.now_us)

    def weigh(self, **facts):
        return Evidence(self.work, self.faults, self.servers, self.ending.broken_driver, **facts)
