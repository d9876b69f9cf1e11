"""The workload and the metamorphic test cases of the 2pc-in-doubt incident.

Workload: transfers at two banks.

The cases vary the coordinator, its log and the crash point.
"""

import random
from collections.abc import Iterator
from typing import Any

from scenarios.metamorphic import MetamorphicCase

ACCOUNTS_PER_BANK = 10
ROUNDS = 46  # each round has ten transfers: five between the banks and five within one bank
CROSS_BANK_TRANSFERS_PER_ROUND = 5  # also the number that the coordinator's crash leaves in doubt
_CENTS_MAX = 100
_OVERDRAFT_CENTS = 1_000_000  # more than any account holds
_UNKNOWN_ACCOUNT = 99


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return transfers from bank A to bank B in sending order, each followed by a transfer within one bank.

    Each consecutive group of five cross-bank transfers uses distinct accounts, so five can be in doubt at once. One
    cross-bank transfer in twenty is invalid, because of insufficient funds or an unknown account.
    """
    transfers = []
    for number, (source, target) in zip(
        range(ROUNDS * CROSS_BANK_TRANSFERS_PER_ROUND), _account_pairs(rng), strict=False
    ):
        cents = rng.randrange(1, _CENTS_MAX)
        if number % 40 == 20:
            cents = _OVERDRAFT_CENTS
        if number % 40 == 39:
            target = f"B{_UNKNOWN_ACCOUNT}"
        transfers.append({"id": f"t{number + 1}", "source": source, "target": target, "cents": cents})
        bank = "AB"[number % 2]
        from_account, to_account = rng.sample(range(1, ACCOUNTS_PER_BANK + 1), 2)
        transfers.append(
            {
                "id": f"m{number + 1}",
                "source": f"{bank}{from_account}",
                "target": f"{bank}{to_account}",
                "cents": rng.randrange(1, _CENTS_MAX),
            }
        )
    return transfers


def _account_pairs(rng: random.Random) -> Iterator[tuple[str, str]]:
    while True:
        sources = rng.sample(range(1, ACCOUNTS_PER_BANK + 1), ACCOUNTS_PER_BANK)
        targets = rng.sample(range(1, ACCOUNTS_PER_BANK + 1), ACCOUNTS_PER_BANK)
        yield from ((f"A{source}", f"B{target}") for source, target in zip(sources, targets, strict=True))


# Each case starts from the settings that reproduce the incident, or, with base="canonical", from those that fix it.
METAMORPHIC = (
    MetamorphicCase(
        name="saga instead of 2PC",
        overrides={"protocol": "saga"},
        expect="PASS",
        why=(
            "no account stays locked, so other payments continue; "
            "interrupted transfers complete after the coordinator restarts"
        ),
    ),
    MetamorphicCase(
        name="replicated log without a standby",
        overrides={"coord_log": "replicated"},
        expect="FAIL",
        min_violations=CROSS_BANK_TRANSFERS_PER_ROUND,
        why="the decision log is available, but no coordinator is running to read it",
    ),
    MetamorphicCase(
        name="standby with no decision log, crash before the decision",
        overrides={"coordinator": "raft"},
        expect="PASS",
        why=(
            "the standby coordinator aborts the in-doubt transfers, which is safe only because "
            "the crashed coordinator had not yet decided to commit"
        ),
    ),
    MetamorphicCase(
        name="standby with no decision log, crash after the decision",
        overrides={"coordinator": "raft", "kill_point": "first_bank_told"},
        expect="FAIL",
        min_violations=CROSS_BANK_TRANSFERS_PER_ROUND,
        why="the standby coordinator aborts a transfer that one bank has already committed",
    ),
    MetamorphicCase(
        name="fixed variant, crash after the decision",
        base="canonical",
        overrides={"kill_point": "first_bank_told"},
        expect="PASS",
        why=(
            "the standby coordinator tries to record an abort, but finds an existing "
            "decision in the log and applies that decision instead"
        ),
    ),
    MetamorphicCase(
        name="heuristic abort before the decision",
        overrides={"heuristic": "abort"},
        expect="PASS",
        why=(
            "the banks abort without waiting for the coordinator, which is safe only "
            "because the coordinator had not yet decided to commit"
        ),
    ),
    MetamorphicCase(
        name="heuristic abort after the decision",
        overrides={"heuristic": "abort", "kill_point": "first_bank_told"},
        expect="FAIL",
        min_violations=CROSS_BANK_TRANSFERS_PER_ROUND,
        why="the locks are released, but money is lost: one bank committed and the other aborted",
    ),
    MetamorphicCase(
        name="shorter lock wait timeout",
        overrides={"lock_wait_ms": "500"},
        expect="FAIL",
        min_violations=CROSS_BANK_TRANSFERS_PER_ROUND,
        why="blocked requests fail sooner, but in-doubt transfers still hold their locks",
    ),
    MetamorphicCase(
        name="table-level locking",
        overrides={"lock_scope": "table", "kill_point": "one_in_doubt"},
        expect="FAIL",
        min_violations=1,
        why="a single in-doubt transfer blocks all payments at both banks",
    ),
    MetamorphicCase(
        name="participant restart",
        overrides={"restart_bank": "yes"},
        expect="FAIL",
        min_violations=CROSS_BANK_TRANSFERS_PER_ROUND,
        why="a prepared transfer is written to disk before the vote, so its lock is restored after the restart",
    ),
    MetamorphicCase(
        name="fixed variant, participant restart",
        base="canonical",
        overrides={"restart_bank": "yes"},
        expect="PASS",
        why="the coordinator resends each decision until the bank acknowledges it",
    ),
)
