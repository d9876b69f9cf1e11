"""What a message carries when not every update fits."""

import pytest

from cluster.core.gossip.deltas import DELTA_HEAD_BYTES_MAX, KEY_FRAME_BYTES_MAX, pack_deltas
from cluster.core.gossip.messages import Digest
from cluster.core.gossip.state import EndpointState

KEY_BYTES = KEY_FRAME_BYTES_MAX + 2


def offer(node, version=0, heartbeat=0, peer_has=None):
    """Return an offer with `version` keys. `peer_has` is the version and the heartbeat of the peer's copy."""
    state = EndpointState(node, 1, heartbeat)
    for number in range(version):
        state.put(str(number), "x")
    return state, peer_has and Digest(node, 1, max_version=peer_has[0], heartbeat=peer_has[1])


@pytest.mark.parametrize(
    ("room", "counts"), [(0, [1, 0]), (3 * KEY_BYTES - 1, [2, 0]), (3 * KEY_BYTES, [2, 1]), (4 * KEY_BYTES, [2, 2])]
)
def test_deltas_share_the_room_and_at_least_one_key_is_sent(room, counts):
    deltas = pack_deltas([offer("n1", 2), offer("n2", 2)], 2 * DELTA_HEAD_BYTES_MAX + room)
    assert [(len(delta.keys), delta.truncated) for delta in deltas] == [(count, count < 2) for count in counts]


@pytest.mark.parametrize(
    ("later", "urgent"),
    [
        pytest.param({"version": 9, "peer_has": (0, 0)}, {"version": 1}, id="missing"),
        pytest.param({"version": 1}, {"version": 2}, id="missing, with more keys"),
        pytest.param({"heartbeat": 1}, {"heartbeat": 2}, id="missing, with more heartbeats"),
        pytest.param({"version": 2, "peer_has": (1, 0)}, {"version": 5, "peer_has": (1, 0)}, id="keys behind"),
        pytest.param({"heartbeat": 2, "peer_has": (0, 1)}, {"heartbeat": 5, "peer_has": (0, 1)}, id="beats behind"),
    ],
)
def test_most_outdated_copy_is_updated_first(later, urgent):
    (delta,) = pack_deltas([offer("later", **later), offer("urgent", **urgent)], DELTA_HEAD_BYTES_MAX)
    assert delta.node == "urgent"
