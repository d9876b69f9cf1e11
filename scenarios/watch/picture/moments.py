"""The earlier moments of a run, through which a speaker can step."""

from collections.abc import Sequence

from scenarios.watch.messages import RunUpdate
from scenarios.watch.picture.builder import build_picture
from scenarios.watch.playback import Playback
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView

_CHART_STEPS = 8  # few enough for a key press each, and enough to see a curve rise


def list_moments(updates: Sequence[RunUpdate], preferred_subject: str = "") -> list[RunView]:
    """Return the run at each step of its picture. The last step has the whole run, with its verdict if it has one."""
    whole = apply_updates(RunView(), updates)
    picture = build_picture(whole, preferred_subject)
    times_ns = sorted(set(picture.times_ns))[:-1]
    if picture.spec.form != "sequence":
        length_ns = (whole.ended_ns or whole.now_ns) - whole.workload_start_ns
        even_ns = (whole.workload_start_ns + length_ns * step // _CHART_STEPS for step in range(_CHART_STEPS))
        times_ns = sorted({*even_ns, *(at_ns for at_ns in times_ns[:_CHART_STEPS] if at_ns > whole.workload_start_ns)})
    playback = Playback(updates)
    moments = [RunView()]
    for at_ns in times_ns:
        moments.append(apply_updates(moments[-1], playback.advance_to(at_ns)))
    return [*moments[1:], whole]
