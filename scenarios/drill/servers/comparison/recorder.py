"""Runs the listings of a causes file at the three moments of a drill, and reports what differs.

Invariant: the trainee's change is never taken for the incident's. New commands wait for the run after the injection.
That run is dropped if an earlier command, such as a psql that is still open, may have changed something.
"""

import asyncio
import shlex
import sys
import tempfile
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from cluster.text.phrases import join_words
from scenarios.drill.report.change_risks import assess_risk
from scenarios.drill.servers.comparison.differences import Difference, compare, fold_parts
from scenarios.drill.servers.comparison.listing import Listing, parse_items
from scenarios.drill.servers.comparison.wording import Wording
from scenarios.drill.servers.loading.causes_file import FILES_LISTING, SETTINGS_LISTING, CausesFile, ListingTable
from scenarios.drill.servers.outcome.inspection import ScriptRunner

_TIMEOUT_S = 15.0
_BUSY_FILE = "is-listing"  # `startup.sh` holds back commands while it exists
_OUTPUT_BYTES_MAX = 4 * 1024 * 1024
_CHANGES_MAX = 200  # a rebuilt cluster differs in dozens
_NOT_RUN = Listing({}, "it did not run")

Recording = Callable[[Callable[[], bool]], Coroutine[Any, Any, None]]
RoutineTest = Callable[[str, bool], bool]  # takes an item's name, and whether it changed before the page


class Report(NamedTuple):
    """The texts of the changes and of the reverted changes, and what the comparison could not establish."""

    changes: tuple[str, ...] = ()
    reverted: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()


def list_scripts(file: CausesFile) -> dict[str, str]:
    """Return the bash code of each listing, by its key in the causes file."""
    keys = {FILES_LISTING: "files.include", SETTINGS_LISTING: SETTINGS_LISTING}
    listings = _collect_listings(file).items()
    # A listing's output may hold secrets, so a failure must quote only its errors.
    return {keys.get(name, f"listing.{name}"): f"exec >/dev/null; {table.script}" for name, table in listings}


def _collect_listings(file: CausesFile) -> dict[str, ListingTable]:
    folder = Path(__file__).parent
    listers = f". {shlex.join([str(folder / 'listers.sh'), str(folder), sys.executable])}"
    listings = {
        name: ListingTable(script=f"{listers}; {table.script}", after_inject=table.after_inject)
        for name, table in file.listing.items()
    }
    if file.settings.list:
        listings[SETTINGS_LISTING] = ListingTable(script=file.settings.list)
    if file.files.include:
        words = [sys.executable, "-IS", str(folder / "file_lister.py"), *file.files.include, "--", *file.files.ignore]
        listings[FILES_LISTING] = ListingTable(script=shlex.join(words))
    return listings


class StateRecorder:
    """Keeps the listings in memory only, because their hidden parts may be secrets."""

    def __init__(self, file: CausesFile, run: ScriptRunner, folder: Path, passwords: Sequence[str]) -> None:
        self._listings = _collect_listings(file)
        self._run = run
        self._folder = folder
        self._passwords = passwords
        self._before: dict[str, Listing] = {}
        self._injected: dict[str, Listing] = {}
        self._is_idle = asyncio.Event()
        self._is_idle.set()

    async def record_start(self) -> None:
        self._before = await self._list_all()

    async def record_injection(self, has_trainee_acted: Callable[[], bool], *others: Recording) -> None:
        """Attribute the present state to the incident. This runs beside the drill, so that it delays no page.

        The trainee's commands also wait for the `others`.
        """

        async def record(name: str) -> None:
            listing = await self._list(name)
            if not has_trainee_acted():
                self._injected[name] = listing

        with self._hold_commands():
            async with asyncio.TaskGroup() as tasks:
                for other in others:
                    tasks.create_task(other(has_trainee_acted))
                for name, table in self._listings.items():
                    if table.after_inject:
                        tasks.create_task(record(name))
                    else:
                        self._injected[name] = self._before[name]

    @contextmanager
    def _hold_commands(self) -> Iterator[None]:
        self._is_idle.clear()
        with suppress(OSError):  # the cause may have filled the disk
            (self._folder / _BUSY_FILE).touch()
        try:
            yield
        finally:
            self._is_idle.set()
            with suppress(OSError):
                (self._folder / _BUSY_FILE).unlink()

    async def wait_until_idle(self) -> None:
        """Let `record_injection` finish before a command, which can follow the page at once."""
        await self._is_idle.wait()

    async def compare(self, is_routine: RoutineTest = lambda name, has_moved: False) -> Report:
        runs = {
            name: (self._before[name], self._injected.get(name, _NOT_RUN), after)
            for name, after in (await self._list_all()).items()
        }
        found = []
        for name, (before, injected, after) in runs.items():
            for difference in compare(name, before, injected, after):
                first = before.items.get(difference.name)
                has_moved = None not in (first, difference.old) and first != difference.old
                if not is_routine(difference.name, has_moved):
                    found.append(difference)
        differences = fold_parts(found)
        wording = Wording(self._passwords, runs.get(FILES_LISTING, ()))
        texts = list(_describe(differences, wording))
        changes = [text for each, text in texts if not each.is_reverted]
        reverted = [text for each, text in texts if each.is_reverted]
        caveats = []
        for name, (before, injected, after) in runs.items():
            if error := after.error or (injected.error and before.error):
                is_partial = after.items and (before.items or injected.items)
                caveats.append(f"{name} not compared{' in full' if is_partial else ''}: {wording.clean(error)}")
        if doubtful := list(dict.fromkeys(each.listing for each, _ in texts if each.is_doubtful)):
            subject = f"the changes in {join_words(doubtful)}"
            caveats.append(f"{subject} may include the incident's own, which could not be recorded")
        if len(changes) > _CHANGES_MAX:
            changes.sort(key=lambda text: assess_risk(text) is None)  # keep the risky ones
            caveats.append(f"only the first {_CHANGES_MAX} of {len(changes):,} changes are listed")
        return Report(tuple(changes[:_CHANGES_MAX]), tuple(reverted[:_CHANGES_MAX]), tuple(caveats))

    async def _list_all(self) -> dict[str, Listing]:
        async with asyncio.TaskGroup() as tasks:
            runs = {name: tasks.create_task(self._list(name)) for name in self._listings}
        return {name: run.result() for name, run in runs.items()}

    async def _list(self, name: str) -> Listing:
        try:
            # A script's result has only the end of its output.
            with tempfile.NamedTemporaryFile(prefix="listing-", dir=self._folder) as file:
                result = await self._run(f"exec >{shlex.quote(file.name)}; {self._listings[name].script}", _TIMEOUT_S)
                output = file.read(_OUTPUT_BYTES_MAX)
        except OSError as error:  # the trainee may have filled the disk
            return Listing({}, error.strerror or str(error))
        failure = result.finding
        if len(output) == _OUTPUT_BYTES_MAX:
            failure = f"the listing exceeds {_OUTPUT_BYTES_MAX >> 20} MiB"
        return Listing(parse_items(output.decode(errors="replace"), is_complete=not failure), failure)


def _describe(differences: Sequence[Difference], wording: Wording) -> Iterator[tuple[Difference, str]]:
    yield from wording.describe_statements([each for each in differences if each.listing == SETTINGS_LISTING])
    for each in differences:
        if each.listing == FILES_LISTING:
            yield each, wording.describe_file(each)
        elif each.listing != SETTINGS_LISTING:
            yield each, wording.describe_item(each)
