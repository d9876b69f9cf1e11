"""The band of clients."""

import pytest

from cluster.core.types import MS
from tui.widgets.cluster_picture.clients import draw_clients
from tui.widgets.cluster_picture.scene import ClientGroup, Label, LatencyPart


@pytest.mark.parametrize("trip_ms", [0, 30, 150])
def test_labels_in_a_latency_bar_never_touch(trip_ms):
    durations_ms = {"trip": trip_ms, "commit": 80, "other": 65}
    parts = tuple(LatencyPart(Label((name, "")), ms * MS) for name, ms in durations_ms.items())
    group = ClientGroup("ap", Label(("c3",)), sum(durations_ms.values()) * MS, 80 * MS, parts)
    shown = set()
    for width in range(40, 120):
        _, row = draw_clients([group], width, 2)
        text = "".join(span.text for span in row)
        assert len(text) == width - 1
        shown.update(text.partition(" ms ")[2].partition("read")[0].split())
    assert shown == {name for name, ms in durations_ms.items() if ms}
