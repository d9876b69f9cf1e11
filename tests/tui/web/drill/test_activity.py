"""The activity list of a team drill."""

from msgspec.structs import replace

from scenarios.drill.model.log import REPEAT_LABEL
from tests.tui.drill_views import finished_log
from tui.web.drill.activity import list_activity


def test_alert_that_is_still_firing_is_not_listed_as_another_page() -> None:
    log = finished_log()
    page = log.alerts[0]
    log = replace(log, alerts=(page, replace(page, at_s=page.at_s + 1)), actions=())
    labels = [event.text.partition(f" {page.name}")[0] for event in list_activity(log, is_for_instructor=False)]
    assert labels == ["PAGE", REPEAT_LABEL]
