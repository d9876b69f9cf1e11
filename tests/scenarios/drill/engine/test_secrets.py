"""A drill's journal masks what people type, and a masked answer keeps its score. All secrets are made up."""

from cluster.server_file.secret_references import hide_secrets
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.scoring.server_detail import matches_server_detail

SECRETS = ("heron42", "egret42")


def test_actions_remarks_and_announcements_are_masked():
    announced = []
    journal = Journal(announced.append)
    journal.secrets = SECRETS
    journal.add_action(ActionRecord(1, DrillAction(Verb.UPDATE.value, "we rotated heron42"), "sent egret42"))
    journal.add_remark("hint", "try heron42")
    journal.announce("unknown log file egret42")
    assert announced == ["update: we rotated *** (sent ***)", "HINT  try ***", "unknown log file ***"]
    assert "42" not in repr((journal.actions, journal.remarks))


def test_detail_that_is_a_secret_is_still_told_from_another():
    journal = Journal(lambda _: None)
    journal.secrets = SECRETS
    details = [hide_secrets(secret, SECRETS) for secret in SECRETS]
    for secret in SECRETS:
        journal.add_action(ActionRecord(1, DrillAction(Verb.DETAIL.value, f"it is {secret}")))
    answers = [record.action.argument for record in journal.actions]
    assert "heron" not in answers[0]
    assert [matches_server_detail(each, details[:1], "Which key?", [details]) for each in answers] == [True, False]
