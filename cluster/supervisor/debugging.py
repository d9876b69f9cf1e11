"""What a debugger hears of a lab, and what it may ask: between nodes and seats, past the chronicle.

Law 1: reports of turns are passed on as they come: nobody here unpacks them.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.net.wire import CONTROL
from cluster.supervisor.lab import Lab
from cluster.supervisor.seats import Seats
from cluster.telemetry.control import Caught, GoOn, StopAt, Turns


def pass_on_turns(lab: Lab, seats: Seats, record: Callable[[bytes], None]) -> None:
    """From now on. `record` gets the frames of `Turns`."""

    def turns(told: Turns) -> None:
        frame = CONTROL.encode(told)
        record(frame)
        seats.pass_on_turns(told, frame)

    def caught(told: Caught) -> None:
        lab.caught()
        seats.pass_on(told)

    def asked(message: StopAt | GoOn) -> None:
        if isinstance(message, StopAt):
            lab.collector.stop_at(message.at)
        else:
            lab.lose = message.lose
            lab.go_on()

    lab.collector.records = lab.spec.turns
    lab.collector.hear_turns = turns
    lab.collector.hear_caught = caught
    seats.debugged = asked
