"""A drill is kept while it goes on. Of one whose terminal, process or machine was lost nothing runs any more: it rests for some minutes, in
which it can be taken up again (`resting`); then the batches that were over are all that is told of it.

Law 1: of a drill that ends in the ordinary way, or is left, nothing stays here.
Law 2: only one terminal takes it up.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from cluster.core.errors import EnvironmentFailed
from scenarios.card.model import Card
from scenarios.drill.history import FORMAT, OPEN_NAME, TakenUp, Unfinished, resting, write
from scenarios.drill.scoring import scored
from scenarios.drill.shift import Shift


def take_up(folder: Path | None, seed: int | None) -> TakenUp | None:
    """The newest that rests, or that of a seed; None where there is none."""
    for path, drill in reversed(resting(folder)):
        if seed in (None, drill.log.plan.seed) and drill.rest is not None:
            own = _own_file(path.parent)
            with suppress(FileNotFoundError):  # law 2: another terminal was quicker
                path.rename(own)
                return TakenUp(own, drill.log, drill.rest, drill.blind)
    return None


@contextmanager
def kept_meanwhile(
    folder: Path | None, shift: Shift, card: Card, *, blind: bool, before: TakenUp | None = None
) -> Iterator[Path | None]:
    """After whatever happens in it, in the file that is returned. `before`: with what it goes on.

    Whoever leaves it other than by ctrl+c removes that file (law 1): here a lost terminal looks the same.
    """
    if folder is None:
        yield None
        return
    path = before.file if before is not None else _own_file(folder)

    def keep(_: str = "") -> None:
        log = shift.log()
        with suppress(EnvironmentFailed):  # a full disk is told of at the end
            write(
                path,
                Unfinished(FORMAT, time.time(), blind, log, scored(log, card.drill), ended=False, rest=shift.at_rest()),
            )

    keep()
    shift.listeners.append(keep)
    try:
        yield path
    except KeyboardInterrupt:
        path.unlink(missing_ok=True)
        raise
    except BaseException:
        keep()
        raise
    else:
        path.unlink(missing_ok=True)
    finally:
        shift.listeners.remove(keep)


def _own_file(folder: Path) -> Path:
    return folder / OPEN_NAME.format(stamp=time.strftime("%Y%m%d-%H%M%S"), pid=os.getpid())
