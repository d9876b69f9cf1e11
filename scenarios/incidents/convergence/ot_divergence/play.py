"""The workload and the metamorphic test cases of the ot-divergence incident.

The document starts as a 38-word draft. The users alice, bob and carol then make 100 edits, each of which inserts or
deletes one word.

The cases vary, for example, how edits are transformed, and whether the editors communicate through a server or
peer-to-peer.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

DRAFT_TEXT = """
the night train left late and nobody on board knew why until rain began to hammer against every window while our
driver slowed down near an old bridge where water had risen over both rails so he stopped"""
ALICE_WORDS = """
LOG OF SUNDAY EVENING WRITTEN BY ALICE FOR THE NEXT SHIFT PLEASE READ ALL THIS BEFORE YOU TAKE ANY CALL TWO SIGNALS
ARE DARK ONE PUMP HAS FAILED AND SPARE PARTS WILL COME ON MONDAY ASK FRED ABOUT HIS KEYS DO NOT LEND MY RADIO THANKS
GOOD NIGHT SLEEP WELL"""
BOB_WORDS = """
flooded a tunnel ahead passengers walked back through mud with lamps singing cold but safe toward some village whose
baker opened early just for them"""
CAROL_WORD = "Yesterday"


def workload(_rng: random.Random) -> list[dict[str, Any]]:
    """Return the insertions that build the draft, followed by the users' edits.

    Alice inserts a preface, bob replaces the draft's ending, and carol inserts one word. Each item has the keys `by`
    (the user, or "draft"), `do` ("insert" or "delete") and `word`.
    """
    draft = DRAFT_TEXT.split()
    bob = BOB_WORDS.split()
    revised = [
        (action, word)
        for pair in zip(reversed(draft), bob, strict=False)
        for action, word in zip(("delete", "insert"), pair, strict=True)
    ]
    return [
        *({"by": "draft", "do": "insert", "word": word} for word in draft),
        *({"by": "alice", "do": "insert", "word": word} for word in ALICE_WORDS.split()),
        *({"by": "bob", "do": action, "word": word} for action, word in revised),
        {"by": "carol", "do": "insert", "word": CAROL_WORD},
    ]


# Each case starts from the settings that reproduce the incident, or, with base="canonical", from those that fix it.
METAMORPHIC = (
    MetamorphicCase(
        name="edits displayed only after acknowledgment",
        overrides={"wait_ack": "on"},
        expect="PASS",
        why=(
            "editors apply only acknowledged edits, so remote edits are inserted at the correct "
            "position; however, users see their own typing one second late"
        ),
    ),
    MetamorphicCase(
        name="revision check on save only",
        overrides={"save": "revision_checked"},
        expect="FAIL",
        min_violations=2,
        why="saves can no longer overwrite the document, but the three copies still diverge",
    ),
    MetamorphicCase(
        name="inserts at the same position",
        base="canonical",
        overrides={"edits": "one_place"},
        expect="PASS",
        why="all editors order inserts at the same position by their arrival at the server",
    ),
    MetamorphicCase(
        name="inserts at the same position, naive tie-break",
        base="canonical",
        overrides={"edits": "one_place", "transform": "naive"},
        expect="FAIL",
        min_violations=1,
        why="inserts at the same position need a tie-break that is identical on every editor",
    ),
    MetamorphicCase(
        name="two editors without a server",
        overrides={"topology": "p2p"},
        expect="PASS",
        why=(
            "with only two editors, concurrent operations can be transformed in only one order, so the copies converge"
        ),
    ),
    MetamorphicCase(
        name="three editors around one word, peer-to-peer",
        overrides={"topology": "p2p", "edits": "one_word"},
        expect="FAIL",
        min_violations=1,
        why=(
            "deleting a word moves the inserts on both sides of it to the same position, so an editor that applies "
            "the deletion first may order the inserts incorrectly"
        ),
    ),
    MetamorphicCase(
        name="three editors around one word, with a server",
        base="canonical",
        overrides={"edits": "one_word"},
        expect="PASS",
        why="the server makes all editors transform operations in the same order, so their copies converge",
    ),
)
