"""The reasons why a run is *vacuous*: it proves nothing, for example because too few operations succeeded."""

from enum import Enum, auto
from typing import NamedTuple


class VacuityCode(Enum):
    APPLICATION = auto()  # see `Evidence`
    NO_ELECTION = auto()  # there is no workload, and the state lines never named a leader
    FEW_SUCCESSES = auto()  # in total, or of one operation type
    WEAK_HISTORY = auto()  # the history check had too little to verify
    IDLE_FAULTS = auto()  # no fault was injected, or one had no effect
    MISSED_REQUEST = auto()  # an aimed fault never struck
    DOWNTIME = auto()  # the service was down at the end


class VacuousRun(NamedTuple):
    """Why a run is vacuous. `reason` is only for display, as is `hint`, the next step if one is known."""

    code: VacuityCode
    reason: str
    hint: str = ""
