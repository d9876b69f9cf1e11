"""The excerpts with which the picture of ot-divergence shows a remote deletion."""

import pytest

from scenarios.incidents.convergence.ot_divergence.excerpts import describe_deletion
from scenarios.incidents.convergence.ot_divergence.play import DRAFT_TEXT

TEXT = " ".join(DRAFT_TEXT.split()) + " "
DELETION = (TEXT.index("stopped"), -len("stopped "))


@pytest.mark.parametrize("typed_words", [0, 8, 20])
def test_excerpts_fit_a_row_and_differ_only_by_the_deletion(typed_words):
    fields = describe_deletion(TEXT, DELETION, "WORD " * typed_words + TEXT, DELETION)
    original = fields["before_intended"] + fields["intended"]
    assert original.endswith("rails so he stopped ")
    assert len(original) <= 60
    assert fields["before_removed"] + fields["removed"] + fields["after_removed"] == original
    assert fields["before_removed"] + fields["after_removed"] == fields["result"]
    assert (fields["removed"] == "stopped ") == (typed_words == 0)
