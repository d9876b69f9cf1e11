"""Masking of passwords."""

from __future__ import annotations

import pytest

from cluster.server_file.passwords import MaskedStream, list_spellings, mask_passwords

OUTPUT = b"auth hunter2 ok\nhunter hunter2hunter2 hun"


@pytest.mark.parametrize("split", range(1, len(OUTPUT)))
def test_stream_masks_a_password_that_is_split_between_reads(split):
    stream = MaskedStream(["hunter2"])
    assert b"".join(map(stream.feed, (OUTPUT[:split], OUTPUT[split:], b""))) == b"auth *** ok\nhunter ****** hun"


def test_longer_passwords_and_url_spellings_are_masked_whole():
    passwords = list_spellings(["a b", "", "a b/c"])
    assert mask_passwords("a b/c, a%20b%2Fc, a b", passwords) == "***, ***, ***"
