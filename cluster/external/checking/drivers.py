"""What real time and simulation share about ending the drivers of a server file."""

from __future__ import annotations

from typing import Final

from cluster.core.types import SECOND, Micros
from cluster.external.protocol.control import Problem, ProblemKind
from cluster.server_file.model import Server

# The harm of a fault often follows its end: a resumed worker writes, or a driver retries. Drivers run so much longer.
SETTLE_US: Final[Micros] = 2 * SECOND


def describe_unfinished(driver: Server, timeout_us: Micros) -> Problem:
    text = f"{driver.name} was stopped, because it did not finish within {timeout_us / SECOND:g} s (ready_timeout)"
    return Problem(driver.node, ProblemKind.WARNING, text, code="unfinished driver")
