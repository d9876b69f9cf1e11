"""Writes a causes file for an application, by filling the templates in `causes/` from its baseline.

A template is a `[cause.NAME]` table with slots such as `<table>`. It is left out if the application has nothing to put
into one of its slots. The result is plain text, so that the drill runs exactly what a team would save.

Invariant: the same server file, seed and set of steady routes and tables give the same causes, apart from delays.
"""

import json
import random
import re
import tomllib
from collections.abc import Mapping
from pathlib import Path

from cluster.server_file.model import ServerFile
from scenarios.drill.servers.own.baseline import Baseline
from scenarios.drill.servers.own.calls import Kind, Route
from scenarios.drill.servers.own.release_chooser import ReleaseChooser, Slots
from scenarios.drill.servers.own.server_file import list_presets

_TEMPLATES = ("network", "programs", "postgres", "redis", "releases")
_SLOT = re.compile(r"<([a-z_]+)>")
_CAUSE_START = re.compile(r"^(?=\[cause\.\w+\]$)", re.MULTILINE)
_PLAIN_TABLE = re.compile(r"[a-z_][a-z0-9_]*(\.[a-z_][a-z0-9_]*)?")  # any other name would need quoting in each script
_JOB_NAMES = ("reports", "exports", "maintenance")
_BACKGROUND_SLOWDOWN = 5  # the alert needs less than 30% of the usual rate
_DELAY_RANGE_S = (0.15, 3.0)  # visible on its route, and shorter than the time after which a call counts as unanswered
# The query `ids`: a table's serial columns, and all that hold their values. Those have a foreign key, perhaps to
# another such column, or else the conventional name. It is one line, because a repair is typed in the shell.
_ID_COLUMNS = (
    "WITH RECURSIVE ids (rel, num) AS ("
    "SELECT relid, attnum FROM pg_stat_user_tables JOIN pg_attribute ON attrelid = relid WHERE attname = '<reference>' "
    "OR relid = '<table>'::regclass AND CASE WHEN NOT attisdropped THEN "
    "pg_get_serial_sequence(relid::regclass::text, attname) IS NOT NULL END "
    "UNION SELECT conrelid, conkey[array_position(confkey, num)] FROM ids JOIN pg_constraint ON confrelid = rel)"
)
_END_SESSIONS = (
    "psql -c \"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name ~ '^<client>[0-9]*$'\""
)


def choose_job(file: ServerFile) -> str:
    """Return the name of the job that some causes need, or "" if the application has no database for it."""
    if not (list_presets(file, "postgres") or list_presets(file, "redis")):
        return ""
    used = {name for program in file.programs for name in (program.name, program.group)}
    return next((name for name in _JOB_NAMES if name not in used), "")


def generate_causes(file: ServerFile, baseline: Baseline, seed: int) -> str:
    chooser = _Chooser(file, baseline, seed)
    slots = {"job": job} if (job := choose_job(file)) else {}
    slots |= chooser.choose_routes() | chooser.choose_programs() | chooser.choose_postgres() | chooser.choose_redis()
    release_chooser = ReleaseChooser(file, baseline, seed)
    slots |= release_chooser.choose()
    causes = []
    for name in _TEMPLATES:
        _, *templates = _CAUSE_START.split(_read_template(name))
        causes += [_fill(template, slots) for template in templates if set(_SLOT.findall(template)) <= slots.keys()]
    # The other causes' changes are the harmless ones, so that no entry of CHANGES stands out.
    tables = tomllib.loads("".join(causes)).get("cause", {}).values()
    changes = [cause["change"] for cause in tables if "releases" not in cause]
    lines = "".join(f"  {json.dumps(change)},\n" for change in changes)
    header = _fill(_read_template("header"), {"changes": lines})
    jobs = _fill(_read_template("job"), slots) if job else ""
    releases = _fill(_read_template("other_releases"), slots) if "history" in slots else ""
    omitted = "".join(
        f"# {name} is left out, because {why}.\n" for name, why in release_chooser.explain_omitted().items()
    )
    return "\n".join(part.strip() + "\n" for part in (header, releases, jobs, *causes, omitted) if part)


def _read_template(name: str) -> str:
    return (Path(__file__).with_name("causes") / f"{name}.txt").read_text(encoding="utf-8")


def _fill(template: str, slots: Mapping[str, str]) -> str:
    return _SLOT.sub(lambda found: slots[found[1]], template)


def _name_reference(table: str) -> str:
    """Return `order_id` for `orders`, and `category_id` for `categories`."""
    if table.endswith("ies"):
        return f"{table.removesuffix('ies')}y_id"
    if table.endswith(("sses", "xes", "ches", "shes")):
        return f"{table.removesuffix('es')}_id"
    return f"{table.removesuffix('s')}_id"


class _Chooser:
    """Chooses among the parts of an application whose failure an alert would notice."""

    def __init__(self, file: ServerFile, baseline: Baseline, seed: int) -> None:
        self._file = file
        self._baseline = baseline
        self._seed = seed
        self._routes = baseline.watched_routes

    def _draw(self, slot: str) -> random.Random:
        return random.Random(f"{self._seed}/{slot}")

    def _choose_delay_s(self, route: Route, calls_per_s: float) -> float:
        """Return how long each of these calls must take for an alert to fire."""
        baseline = self._baseline
        if route.caller in baseline.customer_path:
            latency_max_s = max(baseline.find_latency_max_s(Kind(each, "")) for each in baseline.customer_routes)
            calls_per_request = max(1.0, calls_per_s / baseline.customer_rate)
            delay_s = 2 * latency_max_s / calls_per_request
        else:
            delay_s = _BACKGROUND_SLOWDOWN / calls_per_s
        shortest_s, longest_s = _DELAY_RANGE_S
        return min(longest_s, max(shortest_s, delay_s))

    def choose_routes(self) -> Slots:
        slots = {}
        for slot in ("rejected", "dropped", "slow") if self._routes else ():
            route = self._draw(slot).choice(self._routes)
            slots[f"{slot}_caller"] = route.caller
            slots[f"{slot}_target"] = route.target
            delay_s = self._choose_delay_s(route, self._baseline.routes[route].round_trips_per_s)
            slots[f"{slot}_ms"] = str(50 * round(20 * delay_s))
        return slots

    def choose_programs(self) -> Slots:
        programs = sorted({name for route in self._routes for name in route} - self._baseline.drivers)
        slots = {}
        for slot in ("crashed", "hung") if programs else ():
            slots[slot] = self._draw(slot).choice(programs)
        return slots

    def _find_store(self, preset: str) -> str:
        """Return the server to which the shell's client connects, if the application uses it steadily."""
        for server in list_presets(self._file, preset)[:1]:
            if server.name == server.group and any(route.target == server.group for route in self._routes):
                return server.name
        return ""

    def choose_postgres(self) -> Slots:
        server = self._find_store("postgres")
        tables = [each for each in self._baseline.tables if each.route.target == server and each.route in self._routes]
        if not tables:  # every cause concerns the writes
            return {}
        slots = {"postgres": server}
        tables = [each for each in tables if each.has_inserts and _PLAIN_TABLE.fullmatch(each.name)]
        tables = [each for each in tables if each.route.caller in self._baseline.customer_path] or tables
        if tables:
            table = self._draw("table").choice(tables)
            slots["table"] = table.name
            slots["bare_table"] = table.name.rpartition(".")[2]
            reference = _name_reference(slots["bare_table"])
            slots["id_columns"] = _fill(_ID_COLUMNS, {"table": table.name, "reference": reference})
            slots["reconnect"] = self._build_reconnect_command(server)
            slots["trigger_s"] = f"{self._choose_delay_s(table.route, 1.0):.1f}"
        return slots

    def _build_reconnect_command(self, server: str) -> str:
        """Return the command that gives the database's clients new sessions, escaped for a TOML string."""
        clients = sorted({route.caller for route in self._baseline.routes if route.target == server})
        commands = []
        for client in clients:
            if client in self._baseline.drivers:  # the trainee cannot restart a driver
                commands.append(_fill(_END_SESSIONS, {"client": client}))
            else:
                commands.append(f"restart {client}")
        return json.dumps("; ".join(commands))[1:-1]

    def choose_redis(self) -> Slots:
        server = self._find_store("redis")
        return {"redis": server} if server else {}
