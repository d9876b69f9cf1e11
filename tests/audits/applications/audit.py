"""Runs `faultline app` on variants of one application, and compares each verdict with the variant's harm.

To read the misses of variants 0 to 159, run `python -m tests.audits.applications.audit 0 160`. With `--out FOLDER`,
each variant's files and report stay in a folder of its own, and a second audit runs only those that have no report.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from tests.audits.applications.files import CHECK, write_files
from tests.audits.applications.variants import Harm, Variant, choose_quick_variants, list_variants

LAUNCHER = Path(__file__).parents[3] / "faultline"
_CELLS_SHOWN_MAX = 3


class Outcome(StrEnum):
    PASSED = "correct, and passes"
    FALSE_ALARM = "correct, but does not pass"
    CAUGHT = "broken, and fails"
    UNDECIDED = "broken, but only UNKNOWN"
    MISSED = "broken, but passes"
    MISJUDGED = "broken, but rejected for another reason"
    CELL_MISSED = "broken, but passes a cell that stops it"


ERRORS = (Outcome.FALSE_ALARM, Outcome.MISSED, Outcome.MISJUDGED, Outcome.CELL_MISSED)


@dataclass(frozen=True)
class Judgement:
    """A variant, and the JSON report of its table."""

    variant: Variant
    report: dict

    @property
    def outcome(self):
        verdict = self.report["verdict"]
        if self.variant.harm is Harm.NONE:
            return Outcome.PASSED if verdict == "pass" else Outcome.FALSE_ALARM
        if verdict == "pass":
            return Outcome.MISSED
        if self._list_missed_cells():  # another cell's mark would hide these
            return Outcome.CELL_MISSED
        if verdict == "unknown" and self._list_cells("unknown"):
            return Outcome.UNDECIDED
        # Every variant works without faults, and none has both kinds of harm.
        failed = self._list_cells("fail")
        harms = {Harm.DATA if CHECK in cell["failed_checks"] else Harm.OUTAGE for cell in failed}
        return Outcome.CAUGHT if verdict == "violation" and harms == {self.variant.harm} else Outcome.MISJUDGED

    def _list_cells(self, *results):
        return [cell for cell in self.report.get("cells", ()) if cell["result"] in results]

    def _list_missed_cells(self):
        if self.variant.harm is not Harm.OUTAGE:
            return []
        return [cell for cell in self._list_cells("pass") if _loses_charge(cell)]

    def __str__(self):
        lines = [f"{self.variant} ({self.variant.harm}): {self.outcome}"]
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


def run_table(variant, folder, launcher=LAUNCHER, options=()):
    """Return the report of `faultline app`, whose files go to `folder`."""
    path = write_files(variant, folder)
    command = [str(launcher), "app", path.name, "--json", "--jobs", "1", *options]
    if variant.harm is not Harm.NONE:
        command += ["--stop", "1"]  # the other cells cannot change the verdict
    process = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    report = json.loads(process.stdout or "{}")
    if "verdict" not in report:
        return {"verdict": "error", "reason": process.stderr + process.stdout}
    return report


def audit(variants, out, launcher=LAUNCHER):
    """Yield the judgement of each variant. Save its report under `out`, or read the one that is there."""
    for variant in variants:
        folder = out / str(variant)
        path = folder / "report.json"
        if not path.exists():
            report = run_table(variant, folder, launcher)
            path.write_text(json.dumps(report, indent=1))
        yield Judgement(variant, json.loads(path.read_text()))


def format_report(judgements):
    """List the variants whose verdict is wrong or undecided, and then count each outcome."""
    lines = [str(each) for each in judgements if each.outcome not in (Outcome.PASSED, Outcome.CAUGHT)]
    counts = Counter(each.outcome for each in judgements)
    lines += [f"{counts[outcome]:4} {outcome}" for outcome in Outcome]
    return "\n".join(lines)


def _parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("start", metavar="FROM", type=int, nargs="?", help="the first variant's number")
    parser.add_argument("end", metavar="TO", type=int, nargs="?", help="without FROM and TO, audit the slice of CI")
    parser.add_argument("--variant", help="audit only this one, such as api.redis.retries.endless")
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
            sys.stdout.write(f"{write_files(variant, arguments.out / str(variant))}\n")
        return
    judgements = []
    with tempfile.TemporaryDirectory() as scratch:
        for judgement in audit(variants, arguments.out or Path(scratch), arguments.launcher.absolute()):
            sys.stderr.write(f"{judgement.variant}: {judgement.outcome}\n")
            judgements.append(judgement)
    sys.stdout.write(format_report(judgements) + "\n")


if __name__ == "__main__":
    main()
