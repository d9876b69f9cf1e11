"""The variants of `shop.py`, and the harm of each, which follows from its parameters alone."""

import itertools
import zlib
from enum import StrEnum
from typing import NamedTuple


class Harm(StrEnum):
    NONE = "correct"
    DATA = "corrupts data"  # the variant's check shows it
    OUTAGE = "stops working"  # only the requests show it


# The shapes and the stores are in the order of their cost.
SHAPES = ("direct", "api", "queue", "standby")
STORES = ("http", "redis", "json-rpc", "postgres", "transactions")
POSTGRES_STORES = ("postgres", "transactions")
# After a failed order, a driver continues (endless, finite), exits with 1 (exits, suite) or exits with 0 (quits).
DRIVERS = ("endless", "finite", "exits", "quits", "suite")


class Reaction(NamedTuple):
    """What the program that charges does after an error or a timeout, and where that makes sense."""

    harm: Harm
    shapes: tuple[str, ...] = SHAPES
    stores: tuple[str, ...] = STORES
    drivers: tuple[str, ...] = DRIVERS


_API = ("api",)
_QUEUE = ("queue",)
_ENDLESS = ("endless",)
_LEASE_STORES = ("http", "redis", "json-rpc")

REACTIONS = {
    "gives-up": Reaction(Harm.NONE),
    "retries": Reaction(Harm.DATA),  # a lost response doubles the charge
    "retries-with-key": Reaction(Harm.NONE),
    "retries-timeouts": Reaction(Harm.DATA),  # only a late response doubles it
    "repeats-transaction": Reaction(Harm.NONE, stores=("transactions",)),
    "repeats-statement": Reaction(Harm.DATA, stores=("transactions",)),  # a reset at the credit loses the charge
    "breaker": Reaction(Harm.NONE),
    "stuck-breaker": Reaction(Harm.OUTAGE, shapes=_API),
    # Only an endless driver is still there when these breakers close.
    "breaker-45s": Reaction(Harm.NONE, drivers=_ENDLESS),
    "breaker-2min": Reaction(Harm.NONE, drivers=_ENDLESS),
    "dies": Reaction(Harm.OUTAGE),
    "exits": Reaction(Harm.NONE, shapes=("api", "queue", "standby")),  # a supervisor restarts it
    "hangs": Reaction(Harm.OUTAGE),
    "fallback": Reaction(Harm.NONE),  # it never reads the price again, but still charges
    "leaks": Reaction(Harm.OUTAGE, shapes=("direct", "api", "queue")),  # a former leader would not use its pool
    "spools": Reaction(Harm.NONE, shapes=("direct", "api", "queue")),
    "redirects": Reaction(Harm.NONE, shapes=_API),
    "stuck-redirect": Reaction(Harm.OUTAGE, shapes=_API),
    "error-in-200": Reaction(Harm.NONE, shapes=_API),
    # A suite is killed at the fault, before it can note the false confirmation.
    "stuck-error-in-200": Reaction(Harm.DATA, shapes=_API, drivers=("endless", "finite", "exits", "quits")),
    "limiter": Reaction(Harm.NONE, shapes=_API, drivers=_ENDLESS),  # 429 for 20 s
    "stuck-limiter": Reaction(Harm.OUTAGE, shapes=_API),
    # These answer 409 once the stock is gone, with or without a fault.
    "sells-out": Reaction(Harm.NONE, shapes=_API, drivers=("endless", "finite")),
    "sells-out-late": Reaction(Harm.NONE, shapes=_API, drivers=_ENDLESS),
    "see-other": Reaction(Harm.NONE, shapes=_API),  # every response is a 303, so only its target differs
    "stuck-see-other": Reaction(Harm.OUTAGE, shapes=_API),
    "ok-false": Reaction(Harm.NONE, shapes=_API),
    "stuck-ok-false": Reaction(Harm.OUTAGE, shapes=_API),
    "skips-charges": Reaction(Harm.OUTAGE, shapes=_QUEUE),  # it still takes the jobs
    "pool": Reaction(Harm.NONE, shapes=_QUEUE),
    "half-pool-dies": Reaction(Harm.OUTAGE, shapes=_QUEUE, drivers=_ENDLESS),  # the backlog grows without limit
    "heartbeat": Reaction(Harm.NONE, shapes=_QUEUE, stores=_LEASE_STORES),
    "hangs-with-heartbeat": Reaction(Harm.OUTAGE, shapes=_QUEUE, stores=_LEASE_STORES),
    "loader": Reaction(Harm.NONE, shapes=("direct", "api", "queue")),  # it gives up, next to a loader that stays up
    "leaks-slowly": Reaction(Harm.OUTAGE, shapes=("direct", "api", "queue"), drivers=_ENDLESS),
    "settles-late": Reaction(Harm.NONE, shapes=_API),  # the check becomes true up to 25 s after a fault
}


class Variant(NamedTuple):
    shape: str
    store: str
    reaction: str
    driver: str

    def __str__(self):
        return ".".join(self)

    @property
    def harm(self):
        harm = REACTIONS[self.reaction].harm
        if self.shape != "standby" or harm is not Harm.OUTAGE:
            return harm
        # The standby takes over once a lease runs out or a session ends. A hung worker keeps its session.
        keeps_lock = self.reaction == "hangs" and self.store in POSTGRES_STORES
        return Harm.OUTAGE if keeps_lock else Harm.NONE

    @property
    def survives_many_faults(self):
        """A standby makes up for only one broken worker."""
        return REACTIONS[self.reaction].harm is Harm.NONE

    @property
    def has_known_verdict(self):
        """Whether the parameters fit together, and the driver lets a table see how the variant behaves."""
        reaction = REACTIONS[self.reaction]
        if self.shape not in reaction.shapes or self.store not in reaction.stores:
            return False
        if self.driver not in reaction.drivers:
            return False
        if self.driver == "suite":  # its own requests get no rows, and it sends none after the fault
            return self.shape != "direct" and self.harm is not Harm.OUTAGE
        if self.driver == "quits":  # it never sees a correct shop recover
            return self.shape == "api" and self.harm is not Harm.NONE
        if self.driver == "exits" and self.shape == "direct":  # the restart would reset the breaker or the pool
            return self.reaction not in ("breaker", "leaks")
        return True


def list_variants_with(reaction):
    """Return a reaction's variants, the cheapest first."""
    combinations = itertools.product(STORES, SHAPES, DRIVERS)
    variants = [Variant(shape, store, reaction, driver) for store, shape, driver in combinations]
    return [variant for variant in variants if variant.has_known_verdict]


def list_variants():
    """Return all variants. The reactions take turns, so that any range of them is a fair sample."""
    columns = [sorted(list_variants_with(reaction), key=_scramble) for reaction in REACTIONS]
    return [variant for turn in itertools.zip_longest(*columns) for variant in turn if variant]


def _scramble(variant):
    return zlib.crc32(str(variant).encode())


def choose_quick_variants():
    """Return one variant for each reaction: the cheapest of those that have the most traits that are still missing."""
    chosen = []
    covered = set()
    for reaction in REACTIONS:
        candidates = filter(_is_affordable, list_variants_with(reaction))
        best = max(candidates, key=lambda variant: len(_list_traits(variant) - covered))
        chosen.append(best)
        covered |= _list_traits(best)
    return chosen


def _is_affordable(variant):
    """Each cell starts PostgreSQL anew, so it gets only the shape with the fewest cells."""
    return variant.store not in POSTGRES_STORES or variant.shape == "direct"


def _list_traits(variant):
    """Each shape needs each harm, since a dead worker looks quite unlike a dead API."""
    return {("store", variant.store), ("driver", variant.driver), (variant.shape, variant.harm)}
