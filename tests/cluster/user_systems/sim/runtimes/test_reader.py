"""The reader's shortcut. Real time decides whether a turn takes it, so it must give the same result."""

import pytest

from cluster.user_systems.sim.runtimes.reader import TurnReader

IDLE = b'{"dest":"clock","body":{"type":"idle","wake":70}}\n'


@pytest.mark.parametrize("messages", [b"", b"\n", b"close 3\n", b'{"dest":"n1"}\r\n\n{"dest":"n2"}\n'])
def test_plain_turn_equals_the_decoded_one(messages):
    plain, decoded = TurnReader(None, "n0", None), TurnReader(None, "n0", None)
    buffer = bytearray(messages + IDLE)
    assert decoded.take_report(buffer.copy(), 0).wake == plain.take_plain_turn(buffer) == 70
    assert plain.turn == decoded.turn
    assert not buffer


@pytest.mark.parametrize(
    "output",
    [
        b"partial" + IDLE,
        IDLE[:-1],
        IDLE + IDLE,
        b'{"body": {"type": "spin"}, "dest": "clock"}\n' + IDLE,
        *(IDLE.replace(b"70", wake) for wake in (b"-1", b"9" * 30, b'70,"interrupted":true')),
    ],
)
def test_other_output_is_left_for_the_decoder(output):
    reader = TurnReader(None, "n0", None)
    buffer = bytearray(output)
    assert reader.take_plain_turn(buffer) is None
    assert buffer == output
    assert not reader.turn.lines
