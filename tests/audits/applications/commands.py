"""The commands that the audit runs on a variant, and the single fault that sets off each variant's reaction."""

from enum import StrEnum
from typing import NamedTuple

from tests.audits.applications.variants import POSTGRES_STORES

RANDOM_SEEDS = "0..2"
_TRIGGER_AT_S = 6  # after the ten orders without which a run is vacuous, and well before a finite driver ends
_CASHIERS = {"direct": "buyer", "api": "api", "queue": "worker", "standby": "worker"}
_CHARGE_REQUESTS = {"transactions": "COMMIT", "json-rpc": "(charge"}
_PRICE_REQUESTS = {"json-rpc": "(price"} | dict.fromkeys(POSTGRES_STORES, "SELECT count")
_COLUMNS = {"lose-request": "request lost", "lose-response": "response lost", "delay-response": "response late"}


class Command(StrEnum):
    TABLE = "table"  # `faultline app`
    CELL = "cell"  # `faultline app --only`, with the trigger
    SCRIPT = "script"  # `faultline sim --script`, with the trigger
    RANDOM = "random"  # `faultline sim`, with its default faults

    @property
    def is_sim(self):
        return self in (Command.SCRIPT, Command.RANDOM)

    def suits(self, variant):
        """Whether the variant's harm says what this command's verdict must be."""
        if not self.is_sim:
            return True
        if variant.driver == "suite":  # `sim` fails a suite whose assertion a fault breaks
            return False
        return self is Command.SCRIPT or variant.survives_many_faults


class Trigger(NamedTuple):
    verb: str
    caller: str
    request: str


def choose_trigger(variant):
    caller = _CASHIERS[variant.shape]
    if variant.reaction == "fallback":
        return Trigger("lose-response", caller, _PRICE_REQUESTS.get(variant.store, "price"))
    if variant.reaction == "repeats-statement":
        return Trigger("lose-request", caller, "INSERT INTO credits")
    request = _CHARGE_REQUESTS.get(variant.store, "charge")
    if variant.reaction == "retries-timeouts":
        return Trigger("delay-response", caller, request)
    # After a lost response the order is charged all the same, and nothing would be late.
    return Trigger("lose-request" if variant.reaction == "settles-late" else "lose-response", caller, request)


def build_arguments(command, variant, path, seeds=RANDOM_SEEDS):
    """Return the arguments of `faultline` for the server file at `path`. A script is written next to it."""
    trigger = choose_trigger(variant)
    match command:
        case Command.TABLE:
            return ["app", path.name, "--stop", "1"]  # the other cells cannot change a violation
        case Command.CELL:
            cell = f"{trigger.caller} to store: … {trigger.request} … {_COLUMNS[trigger.verb]}"
            if variant.reaction == "repeats-statement":  # a row's other faults strike at its COMMIT
                cell = f"{trigger.caller} to store: … {trigger.request} … reset"
            return ["app", path.name, "--only", cell]
        case Command.SCRIPT:
            script = path.with_name("trigger.txt")
            script.write_text(_format_script(trigger, variant))
            return ["sim", path.name, "--no-shrink", "--seeds", "0", "--script", script.name]
        case Command.RANDOM:
            return ["sim", path.name, "--no-shrink", "--seeds", seeds]


def _format_script(trigger, variant):
    # Either worker may be the leader.
    caller = "all" if variant.shape == "standby" else trigger.caller
    length = " for 5s" if trigger.verb == "delay-response" else ""
    return f'at {_TRIGGER_AT_S} {trigger.verb} {caller}{length} after "{trigger.request}"\n'
