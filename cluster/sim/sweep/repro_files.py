"""Saves the failing runs of a sweep as repro files.

`faultline sim --repro` and `faultline debug` repeat a run from its repro file.
"""

from pathlib import Path

from cluster.sim.repros.failure_files import FailureFiles
from cluster.sim.repros.repro import build_repro, encode_repro
from cluster.sim.sweep.totals import SweepTotals


def write_repros(totals: SweepTotals, folder: Path) -> tuple[dict[int, str], str]:
    """Save a repro for each failure. Return the paths by seed, and the error that stopped the saving, or "".

    Each repro takes another run. An interrupt sets `totals.interrupted`, so that the failures are still reported.
    """
    repros: dict[int, str] = {}
    files = FailureFiles()
    for failure in totals.failures:
        seed = failure.outcome.setup.seed
        path = folder / "-".join(("repro", *failure.outcome.setup.injected_bugs, f"{seed}.json"))
        try:
            path = files.save(path, encode_repro(build_repro(failure.minimized)))
        except KeyboardInterrupt:
            totals.interrupted = True
            break
        except OSError as error:
            return repros, f"{path}: {error.strerror}"
        repros[seed] = str(path)
    return repros, ""
