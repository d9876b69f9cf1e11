"""`Plan`: the rows and the cells of a table, chosen from the requests of its baseline."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import IntEnum, StrEnum, auto
from typing import Final

import msgspec

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.applications.work import Work
from cluster.text.phrases import format_ordinal
from cluster.user_systems.app_cells.labels import name_rows, name_statement
from cluster.user_systems.app_cells.runs import Fault, Run
from cluster.user_systems.app_cells.startup import list_startup_reads
from cluster.user_systems.app_cells.units import Unit, list_units
from cluster.user_systems.application.declarations import Declarations
from cluster.user_systems.application.evidence import describe_unused_servers
from cluster.user_systems.application.patterns import Pattern, Write
from cluster.user_systems.application.points import Point


class Column(StrEnum):
    """The values are the words in a cell's name."""

    REQUEST_LOST = "request lost"
    RESPONSE_LOST = "response lost"
    RESPONSE_LATE = "response late"
    RESET = "reset"
    CRASH = "crash"
    PAUSE = "pause"

    @property
    def heading(self) -> str:
        return {Column.RESET: "reset inside", Column.CRASH: "crash after"}.get(self, self.value)


class Priority(IntEnum):
    """Cells run in this order, so that a table finds its first bug early.

    The commonest bug is a write that has succeeded although its caller saw an error. The caller then repeats the write,
    or omits what should follow it. The first four ranks are therefore the lost responses to recurring writes.
    """

    LOST_SERVICE_RESPONSE = auto()  # HTTP clients retry by themselves, and no transaction covers another service
    LOST_COMMIT_RESPONSE = auto()  # most code assumes that an error has rolled the transaction back
    LOST_DRIVER_RESPONSE = auto()  # also HTTP, but a driver was written for this test, so it tends to retry with care
    LOST_WRITE_RESPONSE = auto()  # the others are numerous, and mostly the bookkeeping of a queue or a cache
    WRITE = auto()  # any other quick fault at a write, which can leave a task half done
    RESTART = auto()  # it finds data that was only in memory, and callers that do not reconnect
    READ = auto()  # a read changes nothing, so only the handling of the error can be wrong
    RESET = auto()  # only a client that reconnects in the middle of a transaction fails here
    LONG_WRITE = auto()  # a pause or a late response costs twice as much as a quick fault, or far more in real time
    LONG_READ = auto()


_VERBS: Final = {
    Column.REQUEST_LOST: "lose-request",
    Column.RESPONSE_LOST: "lose-response",
    Column.RESPONSE_LATE: "delay-response",
    Column.RESET: "lose-connection",
    Column.CRASH: "crash",
    Column.PAUSE: "pause",
}
_DOWN_US: Final[Micros] = 500 * MS  # long enough for a few requests to find the program gone
_TAIL_MIN_US: Final[Micros] = SECOND  # the ending adds two more seconds of work
# The third occurrence follows a whole round of the application's work, so recovery can be judged, and it is still
# early, so the run is short.
_OCCURRENCE_INDEX: Final = 2
_RESTART_AFTER_US: Final[Micros] = 2 * SECOND  # from the first request, by when a server has data to lose
_AFTER_RESPONSE_US: Final[Micros] = MS  # by when a simulated caller has read it
_RECURRING_COUNT_MIN: Final = 3  # a library sends many kinds of write once or twice, as it starts
_IDLE_REPLIES_MAX: Final = 3  # a poll has one or two ways to find nothing


class Row(msgspec.Struct, frozen=True, kw_only=True):
    """A kind of unit from the programs of the table `caller`. The restart of a server has no caller and no shapes.

    Attributes:
        label, tag: See `labels`.
        count: How often the baseline has sent it.
    """

    caller: str
    target: str
    label: str
    tag: str = ""
    shapes: tuple[str, ...] = ()
    may_write: bool = False
    count: int = 0

    @property
    def route(self) -> str:
        return f"{self.caller} to {self.target}" if self.caller else self.target

    @property
    def name(self) -> str:
        return f"{self.label} ({self.tag})" if self.tag else self.label


class Cell(msgspec.Struct, frozen=True, kw_only=True):
    """One fault at one row.

    Attributes:
        request: The ID of the baseline's request at which it aims, or 0.
        statement: The number of the statement after which it strikes inside a transaction, from 1. Otherwise 0.
        opening: `BEGIN` or the like, if it strikes between that and the first statement. Otherwise "".
    """

    row: Row
    column: Column
    fault: Fault
    priority: Priority
    request: int = 0
    statement: int = 0
    opening: str = ""

    @property
    def is_inside(self) -> bool:
        return bool(self.statement or self.opening)

    def describe(self) -> str:
        if not self.row.caller:
            return f"restart of {self.row.target}"
        moment = ""
        if self.opening:
            moment = f" after {self.opening}"
        elif self.column is Column.RESET:
            moment = f" after its {format_ordinal(self.statement)} statement"  # to `--only`, all numbers are equal
        elif self.is_inside:
            moment = " after its first statement"
        return f"{self.row.route}: {self.row.name}: {self.column}{moment}"

    def is_selected_by(self, pattern: str) -> bool:
        """Match the cell's name, its row and heading as the table shows them, or its whole shapes."""
        row = self.row
        heading = self.column.heading
        texts = [self.describe(), f"{row.route} {row.name} {heading}", " ".join((row.route, *row.shapes, heading))]
        return any(Pattern(pattern).matches_shapes([text]) for text in texts)


class Gap(msgspec.Struct, frozen=True):
    """Traffic of the baseline at which no fault can be aimed, or traffic that it should have had."""

    route: str
    reason: str
    is_unused: bool = False

    def is_selected_by(self, pattern: str) -> bool:
        return Pattern(pattern).matches_shapes([self.route])


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """`cells` are in the order in which they run. `omitted_count` counts those that `--only` has left out.

    `bypassed` has the routes that avoid the proxies, unless `--only` names other routes. `startup_routes` has those
    of the reads that have no row, because a program sends them only while it starts.
    """

    rows: tuple[Row, ...]
    cells: tuple[Cell, ...]
    gaps: tuple[Gap, ...]
    request_count: int
    kind_count: int
    omitted_count: int = 0
    bypassed: tuple[str, ...] = ()
    startup_routes: tuple[str, ...] = ()


def build_plan(file: ServerFile, baseline: Run, pause_us: Micros, only: Sequence[str] = ()) -> Plan:
    """Plan the table. With `only`, keep just the cells that match one of those patterns, and the gaps on their routes.

    Raise `UsageError` for a pattern that matches nothing. With a typo, the cells of the others could pass.
    """
    planner = _Planner(file, baseline, pause_us)
    all_cells = [*_sort_rows(list(planner.list_request_cells())), *planner.list_restarts()]
    cells = all_cells
    gaps = planner.list_gaps()
    selectable: list[Cell | Gap] = [*cells, *gaps]
    for pattern in only:
        if not any(each.is_selected_by(pattern) for each in selectable):
            raise UsageError(f"--only: no cell matches {pattern[:60]!r}{_list_names(cells)}")
    if only:
        cells = [cell for cell in cells if any(map(cell.is_selected_by, only))]
    bypassed = list(_list_bypassed(file, baseline))
    if _names_only_routes(only, all_cells, gaps):
        gaps = [gap for gap in gaps if any(_names(pattern, gap.route) for pattern in only)]
        bypassed = [route for route in bypassed if any(_names(pattern, route) for pattern in only)]
    return Plan(
        rows=tuple(dict.fromkeys(cell.row for cell in cells)),
        cells=tuple(sorted(cells, key=lambda cell: cell.priority)),
        gaps=tuple(gaps),
        request_count=sum(map(len, planner.kinds)),
        kind_count=len(planner.kinds),
        omitted_count=len(all_cells) - len(cells),
        bypassed=tuple(bypassed),
        startup_routes=planner.startup_routes,
    )


def _list_bypassed(file: ServerFile, baseline: Run) -> Iterator[str]:
    declarations = Declarations(file.servers)
    for each in baseline.unseen:
        if not declarations.is_optional(each.caller, each.target, ""):
            yield f"{each.caller} to {each.target}"


def _names_only_routes(only: Sequence[str], cells: Sequence[Cell], gaps: Sequence[Gap]) -> bool:
    """A pattern such as `response lost` asks for that fault on every route, also on one that has no rows."""
    routes = {cell.row.route if cell.row.caller else cell.describe() for cell in cells}
    routes |= {gap.route for gap in gaps}
    return bool(only) and all(any(_names(pattern, route) for route in routes) for pattern in only)


def _names(pattern: str, route: str) -> bool:
    return Pattern(route).matches_shapes([pattern]) or Pattern(pattern).matches_shapes([route])


def _list_names(cells: Sequence[Cell]) -> str:
    if not cells:
        return ""
    rows = dict.fromkeys(cell.row for cell in cells)
    names = "".join(f"\n  {row.route}: {row.name}" for row in rows)
    return f"; a pattern is a part of a cell's name, such as {cells[0].describe()!r}. The rows are:{names}"


def _sort_rows(cells: list[Cell]) -> list[Cell]:
    """Keep the rows of each caller together, in the order in which it works through one task."""
    callers = list(dict.fromkeys(cell.row.caller for cell in cells))
    requests = {cell.row: cell.request for cell in reversed(cells)}
    return sorted(cells, key=lambda cell: (callers.index(cell.row.caller), requests[cell.row]))


def _choose_priority(row: Row, column: Column, unit: Unit, *, is_from_driver: bool) -> Priority:
    if column in (Column.RESPONSE_LATE, Column.PAUSE):
        return Priority.LONG_WRITE if row.may_write else Priority.LONG_READ
    if column is Column.RESET:
        return Priority.RESET
    if not row.may_write:
        return Priority.READ
    if column is not Column.RESPONSE_LOST or row.count < _RECURRING_COUNT_MIN:
        return Priority.WRITE
    if unit.last.http_status:
        return Priority.LOST_DRIVER_RESPONSE if is_from_driver else Priority.LOST_SERVICE_RESPONSE
    if unit.ending and unit.main.fate == "committed":
        return Priority.LOST_COMMIT_RESPONSE
    return Priority.LOST_WRITE_RESPONSE


class _Planner:
    def __init__(self, file: ServerFile, baseline: Run, pause_us: Micros) -> None:
        self._baseline = baseline
        # Most timeouts are at most 30 s, like most leases, so one length serves both.
        self._lengths_us = {Column.RESPONSE_LATE: pause_us, Column.CRASH: _DOWN_US, Column.PAUSE: pause_us}
        self._servers = {server.node: server for server in file.servers}
        self._units = list_units(baseline.requests)
        units = [unit for unit in self._units if baseline.began_us <= unit.sent_us < baseline.ended_us]
        starting = {server.node for server in file.servers if _may_start_during_work(server)}
        startup = list(list_startup_reads(units, starting, baseline.began_us))
        self.startup_routes = tuple(dict.fromkeys(map(self._name_route, startup)))
        self._work = [unit for unit in units if unit not in startup]
        work = baseline.records.result.work
        self._counted_kinds = work.kinds if work else ()  # unlike the records, they have no rate limit
        self._tail_us = self._choose_tail_us()
        kinds = defaultdict[str, list[Unit]](list)
        for unit in self._work:
            if self._has_cells(unit.source) and unit.last.point_key and unit.last.sent_us < baseline.ended_us:
                kinds[unit.last.point_key].append(unit)
        self.kinds = list(kinds.values())

    def _has_cells(self, node: NodeId) -> bool:
        return node in self._servers and not self._servers[node].is_suite

    def _name_table(self, node: NodeId) -> str:
        return self._servers[node].group if node in self._servers else "an unknown process"

    def _name_route(self, unit: Unit) -> str:
        return f"{self._name_table(unit.source)} to {self._name_table(unit.target)}"

    def _choose_tail_us(self) -> Micros:
        """Leave even a slow driver the time for two more requests, which show that the application works again."""
        successes = sum(kind.succeeded for kind in self._counted_kinds if kind.is_from_driver)
        interval_us = (self._baseline.ended_us - self._baseline.began_us) // max(1, successes)
        return max(_TAIL_MIN_US, 2 * interval_us)

    # ---- requests ---------------------------------------------------------------------------------------------------

    def list_request_cells(self) -> Iterator[Cell]:
        examples = [units[0] for units in self.kinds]
        routes = list(map(self._name_route, examples))
        names = name_rows(routes, examples, self._baseline.requests)
        for units, name in zip(self.kinds, names, strict=True):
            example = units[0]
            row = Row(
                caller=self._name_table(example.source),
                target=self._name_table(example.target),
                label=name.label,
                tag=name.tag,
                shapes=example.shapes,
                may_write=example.may_write,
                count=len(units),
            )
            yield from self._list_cells(row, units)

    def _list_cells(self, row: Row, units: list[Unit]) -> Iterator[Cell]:
        busy, idle = self._separate_idle(units)
        unit = busy[min(_OCCURRENCE_INDEX, (len(busy) - 1) // 2)]
        steps = unit.list_steps()
        last = len(steps) - 1
        is_driver = self._servers[unit.source].is_driver
        if row.may_write:  # to its caller, a lost read is the same as its lost response
            yield self._build_cell(row, Column.REQUEST_LOST, unit, last, idle)
        if unit.is_answered:  # a blocking read may wait for the whole run
            yield self._build_cell(row, Column.RESPONSE_LOST, unit, last, idle)
            yield self._build_cell(row, Column.RESPONSE_LATE, unit, last, idle)
        for index in _choose_resets(unit):
            yield self._build_cell(row, Column.RESET, unit, index, idle)
        if is_driver:
            return
        if unit.is_answered:
            yield self._build_cell(row, Column.CRASH, unit, last, idle)
        yield self._build_cell(row, Column.PAUSE, unit, last, idle)
        first = unit.find_step(unit.statements[0])
        if first < last:  # the program then holds its locks, or what it has read grows stale
            yield self._build_cell(row, Column.PAUSE, unit, first, idle)

    def _separate_idle(self, units: list[Unit]) -> tuple[list[Unit], list[Unit]]:
        """Return the occurrences that have found work, and the others. If none has found any, all will do."""
        answered = [unit for unit in units if unit.is_answered] or units
        found = [unit for unit in answered if not unit.has_found_nothing] or answered
        idle_replies = self._find_idle_replies(units[0])
        busy = [unit for unit in found if _digest(unit) != idle_replies] or found
        busy_digests = set(map(_digest, busy))
        return busy, [unit for unit in answered if _digest(unit) not in busy_digests]

    def _find_idle_replies(self, example: Unit) -> str:
        """Return the digest of the replies that such a unit gets once the drivers' work is done, or "".

        An empty poll need not look empty: it can return 0, or a row of NULLs.
        """
        kind = (example.source, example.target, example.shapes)
        same = [unit for unit in self._units if unit.is_answered and (unit.source, unit.target, unit.shapes) == kind]
        drivers = {node for node, server in self._servers.items() if server.is_driver}
        driven_us = max((unit.sent_us for unit in self._units if unit.source in drivers), default=None)
        # A single reply could be that of the last job.
        final = [_digest(unit) for unit in same[-2:] if driven_us is not None and unit.sent_us > driven_us]
        return final[0] if len(final) == 2 and final[0] == final[1] else ""

    def _build_cell(self, row: Row, column: Column, unit: Unit, step_index: int, idle: list[Unit]) -> Cell:
        steps = unit.list_steps()
        request = steps[step_index][-1]
        known_steps = step_index if column is Column.REQUEST_LOST else step_index + 1
        digests = Counter(each.digest_replies(known_steps) for each in idle)
        del digests[unit.digest_replies(known_steps)]
        label = row.label
        statement = 0
        opening = ""
        if request.id < unit.statements[0].id:
            label = opening = request.command
        elif step_index < len(steps) - 1:
            statement = sum(each.id <= request.id for each in unit.statements)
            label = name_statement(unit.statements[statement - 1])
        pattern = Pattern(
            Write.build([label]).label,
            point=Point(request.point_key, request.occurrence),
            idle_replies=tuple(digest for digest, _ in digests.most_common(_IDLE_REPLIES_MAX)),
        )
        fault = Fault(
            verb=_VERBS[column],
            targets=tuple(node for node, server in self._servers.items() if server.group == row.caller),
            after=pattern.format(),
            at_us=(request.ended_us if unit.is_answered else request.sent_us) - self._baseline.began_us,
            for_us=self._lengths_us.get(column, 0),
            tail_us=self._tail_us,
        )
        return Cell(
            row=row,
            column=column,
            fault=fault,
            priority=_choose_priority(row, column, unit, is_from_driver=self._servers[unit.source].is_driver),
            request=request.id,
            statement=statement,
            opening=opening,
        )

    # ---- restarts and gaps ------------------------------------------------------------------------------------------

    def list_restarts(self) -> Iterator[Cell]:
        """Restart one server of each table that others call."""
        called = {kind.target for kind in self._counted_kinds if kind.caller != kind.target}
        first_servers: dict[str, Server] = {}
        for server in self._servers.values():
            if server.group in called and not server.is_driver:
                first_servers.setdefault(server.group, server)
        for server in first_servers.values():
            at_us = self._choose_restart_us(server.node)
            fault = Fault(verb="crash", targets=(server.node,), at_us=at_us, for_us=_DOWN_US, tail_us=self._tail_us)
            row = Row(caller="", target=server.name, label="restart")
            yield Cell(row=row, column=Column.CRASH, fault=fault, priority=Priority.RESTART)

    def _choose_restart_us(self, node: NodeId) -> Micros:
        """Prefer the moment after the server has confirmed a write, which it may so far have only in memory."""
        if not self._work:
            return _RESTART_AFTER_US
        middle_us = self._work[len(self._work) // 2].sent_us  # a quick suite has ended before the usual time
        at_us = min(middle_us, self._work[0].sent_us + _RESTART_AFTER_US)
        writes = (unit for unit in self._work if unit.target == node and unit.may_write and unit.is_answered)
        times_us = [unit.last.ended_us + _AFTER_RESPONSE_US for unit in writes]
        # A server that is only written to at the start would be restarted before it has done anything else.
        near_us = [time_us for time_us in times_us if abs(time_us - at_us) <= _RESTART_AFTER_US // 2]
        return min(near_us, key=lambda time_us: abs(time_us - at_us), default=at_us) - self._baseline.began_us

    def list_gaps(self) -> list[Gap]:
        gaps = [*self._list_unseen_traffic(), *self._list_units_without_row(), *self._list_unused_servers()]
        return list(dict.fromkeys(gaps))

    def _list_unused_servers(self) -> Iterator[Gap]:
        unseen = [table for route in self._baseline.unseen for table in (route.caller, route.target)]
        work = self._baseline.records.result.work or Work()
        for table, reason in describe_unused_servers(list(self._servers.values()), work, unseen).items():
            yield Gap(f"the application to {table}", reason, is_unused=True)

    def _list_unseen_traffic(self) -> Iterator[Gap]:
        suites = {server.group for server in self._servers.values() if server.is_suite}
        sizes = Counter(server.group for server in self._servers.values())
        recorded = {(self._name_table(each.source), each.shape) for each in self._baseline.requests}
        for kind in self._counted_kinds:
            is_to_itself = kind.caller == kind.target and sizes[kind.caller] == 1  # this crosses no network
            if is_to_itself or kind.caller in suites:
                continue
            route = f"{kind.caller} to {kind.target}"
            is_unrecorded = kind.purpose == "real" and (kind.caller, kind.shape) not in recorded
            if kind.purpose in ("undecoded", "one-way"):
                yield Gap(route, "the traffic is not PostgreSQL, Redis or HTTP/1, or it uses TLS")
            elif is_unrecorded and self._baseline.records.lacks_requests:
                yield Gap(route, "the baseline sent too many requests to record every kind; slow the driver down")

    def _list_units_without_row(self) -> Iterator[Gap]:
        covered = {(self._name_route(units[0]), shape) for units in self.kinds for shape in units[0].shapes}
        for unit in self._work:
            route = self._name_route(unit)
            if unit.source not in self._servers:
                yield Gap(route, "faultline cannot tell which program sends these requests")
            elif self._has_cells(unit.source) and (route, unit.main.shape) not in covered and unit.main.point_key:
                yield Gap(route, "a transaction was still open at the end of the baseline; raise --for")


def _may_start_during_work(server: Server) -> bool:
    """The first requests of a driver, or of a job that finishes, are already its work."""
    return not (server.ports or server.is_driver or server.on_exit == "finish")


def _choose_resets(unit: Unit) -> list[int]:
    """Return the steps of a transaction after which to reset its connection.

    A client that continues on a new connection keeps only the later writes, and has lost its locks. A check may cover
    any two of the writes, so each gap between them gets a cell. After a reset that follows `BEGIN`, nothing is written
    yet, so a retry looks safe. But it runs outside any transaction.
    """
    writes = [each for each in unit.statements if each.may_write]
    if not writes:
        return []
    indexes: dict[str, int] = {}  # by point key, so that a loop over many rows gets one cell
    for statement in (unit.statements[0], *writes[:-1]):
        if statement.point_key != unit.last.point_key:
            indexes.setdefault(statement.point_key, unit.find_step(statement))
    opening_step = unit.find_step(unit.statements[0]) - 1
    return [*([opening_step] if opening_step >= 0 else []), *indexes.values()]


def _digest(unit: Unit) -> str:
    return unit.digest_replies(len(unit.requests))
