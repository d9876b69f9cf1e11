"""Runs `faultline app` and `sim` on variants of one application, and compares each verdict with the variant's harm.

To read the misses of variants 0 to 159, run `python -m tests.audits.applications.audit 0 160`. With `--out FOLDER`,
each run's files and report stay in a folder of its own, and a second audit repeats only the runs without a report.

A correct variant must pass, at most after the audit adds the line that its finding quotes. The audit also counts broken
variants that pass, get only `UNKNOWN`, or fail for another reason. A `✓` in a cell that stops the shop for good is an
error too, whatever the verdict.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from tests.audits.applications.commands import RANDOM_SEEDS, Command, build_arguments
from tests.audits.applications.files import CHECK, add_line, write_files
from tests.audits.applications.variants import Harm, Variant, choose_quick_variants, list_variants

LAUNCHER = Path(__file__).parents[3] / "faultline"
FULL_COMMANDS = (Command.TABLE, Command.SCRIPT, Command.RANDOM)  # a table includes the trigger's cell
_CELLS_SHOWN_MAX = 3
_MONITOR_HARMS = {CHECK: Harm.DATA, "recovery": Harm.OUTAGE}
_QUOTED_LINE = re.compile(r"add `(?P<line>\w+ = [^`]+)` to \[(?P<table>server\.\w+)\]")


class Outcome(StrEnum):
    PASSED = "correct, and passes"
    DECLARED = "correct, and passes with the line that its finding quotes"
    DOUBTED = "correct, but stays inconclusive"
    FALSE_ALARM = "correct, but fails"
    CAUGHT = "broken, and fails"
    UNDECIDED = "broken, but only UNKNOWN"
    MISSED = "broken, but passes"
    MISJUDGED = "broken, but rejected for another reason"
    CELL_MISSED = "broken, but passes a cell that stops it"


ERRORS = (Outcome.DOUBTED, Outcome.FALSE_ALARM, Outcome.MISSED, Outcome.MISJUDGED, Outcome.CELL_MISSED)


@dataclass(frozen=True)
class Judgement:
    """A variant, and a command's JSON report. `advice` is the finding of an earlier run, whose line was added."""

    variant: Variant
    command: Command
    report: dict
    advice: str = ""

    @property
    def outcome(self):
        verdict = self.report["verdict"]
        has_passed = verdict in ("pass", "good")
        has_failed = verdict in ("violation", "violated")
        if self.variant.harm is Harm.NONE:
            if has_passed:
                return Outcome.DECLARED if self.advice else Outcome.PASSED
            return Outcome.FALSE_ALARM if has_failed else Outcome.DOUBTED
        if has_passed:
            return Outcome.MISSED
        if self._list_missed_cells():  # another cell's mark would hide these
            return Outcome.CELL_MISSED
        if verdict == "unknown" and (self._list_cells("unknown") or self.report.get("unknowns")):
            return Outcome.UNDECIDED
        # Every variant works without faults, and none has both kinds of harm.
        harms = {Harm.DATA if CHECK in cell["failed_checks"] else Harm.OUTAGE for cell in self._list_cells("fail")}
        harms |= {_MONITOR_HARMS.get(violation["monitor"]) for violation in self.report.get("violations", ())}
        return Outcome.CAUGHT if has_failed and harms == {self.variant.harm} else Outcome.MISJUDGED

    def _list_cells(self, *results):
        return [cell for cell in self.report.get("cells", ()) if cell["result"] in results]

    def _list_missed_cells(self):
        if self.variant.harm is not Harm.OUTAGE:
            return []
        return [cell for cell in self._list_cells("pass") if _loses_charge(cell)]

    def __str__(self):
        lines = [f"{self.variant} ({self.variant.harm}), {self.command}: {self.outcome}"]
        if self.advice:
            lines.append(f"at first: {self.advice}")
        lines.append(f"{self.report['verdict']}: {self.report['reason']}")
        cells = self._list_missed_cells() or self._list_cells("fail", "unknown")
        for cell in cells[:_CELLS_SHOWN_MAX]:
            detail = cell["reason"] or ", ".join(cell["failed_checks"]) or cell["result"]
            lines.append(f"{cell['name']}: {detail}")
        return "\n  ".join(lines)


def _loses_charge(cell):
    """Such a fault always sets off the variant's reaction."""
    is_charge = any("charge" in shape for shape in cell["shapes"])
    return is_charge and cell["fault"] in ("request lost", "response lost")


def run_faultline(arguments, folder, launcher=LAUNCHER):
    """Return the command's JSON report."""
    command = [str(launcher), *arguments, "--json", "--jobs", "1"]
    process = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    report = json.loads(process.stdout or "{}")
    if "verdict" not in report:
        return {"verdict": "error", "reason": process.stderr + process.stdout}
    return report


class Settings(NamedTuple):
    launcher: Path = LAUNCHER
    time_to_recover_s: int | None = None
    seeds: str = RANDOM_SEEDS


def list_runs(variants, commands=FULL_COMMANDS):
    return [(variant, command) for variant in variants for command in commands if command.suits(variant)]


def judge(variant, command, out, settings):
    """Return a variant's judgement. Save its report under `out`, or read the one that is there."""
    folder = out / f"{variant}.{command}"
    path = folder / "report.json"
    if not path.exists():
        result = _run(variant, command, folder, settings)
        path.write_text(json.dumps(result, indent=1))
    return Judgement(variant, command, **json.loads(path.read_text()))


def _run(variant, command, folder, settings):
    """If the finding about a correct variant quotes a line, add it as a user would, and run once more."""
    path = write_files(variant, folder, settings.time_to_recover_s)
    if command.is_sim and variant.driver == "exits":  # only `app` restarts such a driver by default
        add_line(path, "server.buyer", 'on_exit = "restart"')
    arguments = build_arguments(command, variant, path, settings.seeds)
    report = run_faultline(arguments, folder, settings.launcher)
    reasons = [report["reason"], *(cell["reason"] for cell in report.get("cells", ()))]
    quote = next(filter(None, map(_QUOTED_LINE.search, reasons)), None)
    if variant.harm is not Harm.NONE or report["verdict"] != "unknown" or not quote:
        return {"report": report}
    add_line(path, quote["table"], quote["line"])
    return {"report": run_faultline(arguments, folder, settings.launcher), "advice": quote.string}


def format_report(judgements):
    """List the runs that are not simply right, and then count each outcome of each command."""
    lines = [str(each) for each in judgements if each.outcome not in (Outcome.PASSED, Outcome.CAUGHT)]
    counts = Counter((each.command, each.outcome) for each in judgements)
    lines.append("".join(f"{command:>7}" for command in Command))
    for outcome in Outcome:
        row = "".join(f"{counts[command, outcome]:7}" for command in Command)
        lines.append(f"{row}  {outcome}")
    return "\n".join(lines)


def _parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("start", metavar="FROM", type=int, nargs="?", help="the first variant's number")
    parser.add_argument("end", metavar="TO", type=int, nargs="?", help="without FROM and TO, audit the variants of CI")
    parser.add_argument("--variant", help="audit only this one, such as api.redis.retries.endless")
    parser.add_argument("--command", type=Command, choices=Command, action="append", help="default: all but cell")
    parser.add_argument("--seeds", default=RANDOM_SEEDS, metavar="A..B", help="the seeds of the random faults")
    parser.add_argument("--time-to-recover", type=int, metavar="SECONDS", help="default: ten minutes, which is slow")
    parser.add_argument("--launcher", type=Path, default=LAUNCHER, help="the ./faultline of another checkout")
    parser.add_argument("--out", type=Path, metavar="FOLDER", help="keep the files and the reports here")
    parser.add_argument("--no-run", action="store_true", help="only write the files to --out")
    arguments = parser.parse_args()
    if arguments.no_run and not arguments.out:
        parser.error("--no-run needs --out")
    if arguments.variant:
        variants = [variant for variant in list_variants() if str(variant) == arguments.variant]
    elif arguments.start is None:
        variants = choose_quick_variants()
    else:
        variants = list_variants()[arguments.start : arguments.end]
    if not variants:
        parser.error(f"no such variant; there are {len(list_variants())}, named SHAPE.STORE.REACTION.DRIVER")
    return arguments, variants


def main():
    arguments, variants = _parse_arguments()
    if arguments.no_run:
        for variant in variants:
            sys.stdout.write(f"{write_files(variant, arguments.out / str(variant), arguments.time_to_recover)}\n")
        return
    settings = Settings(arguments.launcher.absolute(), arguments.time_to_recover, arguments.seeds)
    judgements = []
    with tempfile.TemporaryDirectory() as scratch:
        for variant, command in list_runs(variants, arguments.command or FULL_COMMANDS):
            judgement = judge(variant, command, arguments.out or Path(scratch), settings)
            sys.stderr.write(f"{variant}, {command}: {judgement.outcome}\n")
            judgements.append(judgement)
    sys.stdout.write(format_report(judgements) + "\n")


if __name__ == "__main__":
    main()
