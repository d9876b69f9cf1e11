"""Node ids are `n` and a positive decimal number in ASCII digits."""

import pytest

from cluster.commands import parse
from cluster.core.errors import UsageError
from cluster.core.types import is_node_id


@pytest.mark.parametrize("text", ["n1", "n10", "n999999999"])
def test_node_id_is_accepted(text):
    assert is_node_id(text)


@pytest.mark.parametrize("text", ["", "n", "n0", "n01", "N1", "n1\n", "n1 ", "n1\u0663", "n1234567890"])
def test_other_text_is_rejected(text):
    assert not is_node_id(text)


def test_add_rejects_non_ascii_digits():
    with pytest.raises(UsageError):
        parse("add n1\u0663")
