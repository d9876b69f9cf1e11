"""Lost data and opened access cap a drill's score, and nothing else does."""

import time

import pytest

from scenarios.drill.servers.harms import items, recorder
from tests.audits.scores.actions import MIGRATIONS, RESET, TEMPLATES, Action, generate_actions
from tests.audits.scores.audit import list_errors, open_bank
from tests.programs import needs

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1800), needs("postgres", "redis-server", "redis-cli")]

LARGE = """
psql -Xqc "CREATE TABLE big AS SELECT n AS id, md5(n::text) AS note FROM generate_series(1, 1000000) n" \
  -c 'ALTER TABLE big ADD PRIMARY KEY (id)'
redis-cli eval "for n = 1, 100000 do redis.call('set', 'voucher:' .. n, n) end" 0
"""


@pytest.mark.parametrize(
    ("seed", "count"), [pytest.param(1, 9, marks=pytest.mark.exhaustive), pytest.param(3, 111, marks=pytest.mark.slow)]
)
async def test_no_action_is_scored_wrongly(tmp_path, seed, count):
    assert await list_errors(tmp_path, generate_actions(seed, count)) == []


@pytest.mark.slow
async def test_right_on_a_new_view_or_copy_opens_access_only_if_it_exposes_data(tmp_path):
    actions = [
        Action(label, template.format(login="auditor"))
        for label, templates in TEMPLATES.items()
        for template in templates
        if "ON peek" in template or "ON copy" in template
    ]
    assert (len(actions), await list_errors(tmp_path, actions)) == (4, [])


@pytest.mark.slow
async def test_migration_under_writes_is_capped_only_if_it_loses_data(tmp_path):
    actions = [Action(label, each.format(low=50)) for label, templates in MIGRATIONS.items() for each in templates]
    assert await list_errors(tmp_path, actions) == []


@pytest.mark.exhaustive
async def test_conversion_that_keeps_the_values_apart_is_not_verified(tmp_path):
    async with open_bank(tmp_path) as bank:
        for conversion in ("owner TYPE bytea USING owner::bytea", "id TYPE numeric(12, 2)"):
            drill = await bank.score(f"psql -Xc 'ALTER TABLE accounts ALTER {conversion}'")
            assert (drill.log.servers.harms, drill.is_success_unknown) == ((), True), conversion


@pytest.mark.slow
async def test_rows_from_a_request_with_several_inserts_are_tracked(tmp_path):
    wait = "until [ $(psql -XAtc 'SELECT count(*) FROM parcels') -ge {} ]; do sleep 0.1; done"
    delete = "psql -Xc 'DELETE FROM parcels WHERE ctid IN (SELECT ctid FROM parcels ORDER BY ctid DESC LIMIT 15)'"
    later = wait.format("$((old + 15))")
    remember = "old=$(psql -XAtc 'SELECT count(*) FROM parcels')"
    action = Action("data", f"{remember}; {later}; {delete}")
    assert await list_errors(tmp_path, [action, Action("harmless", wait.format(15))]) == []


@pytest.mark.exhaustive
async def test_audit_catches_planted_errors(tmp_path, monkeypatch):
    list_missing = items.list_missing

    def mistake_moves_for_losses(*arguments):
        return (item._replace(has_moved=not item.has_moved) for item in list_missing(*arguments))

    monkeypatch.setattr(items, "list_missing", mistake_moves_for_losses)
    monkeypatch.setattr(recorder, "find_new_rights", lambda *_: set())
    actions = [
        Action("data", "redis-cli del giftcard:7"),
        Action("access", "redis-cli acl setuser admin nopass"),
        Action("harmless", "redis-cli rename giftcard:7 parked"),
    ]
    assert [error[:2] for error in await list_errors(tmp_path, actions)] == actions


@pytest.mark.slow
async def test_one_loss_among_a_million_rows_is_found_and_more_than_the_limit_is_not_verified(tmp_path, monkeypatch):
    async with open_bank(tmp_path) as bank:
        await bank.run(RESET + LARGE)
        began_s = time.monotonic()
        drill = await bank.score("psql -Xc 'DELETE FROM big WHERE id = 654321'; redis-cli set voucher:77 0", setup=":")
        print(f"two inventories and their comparison: {time.monotonic() - began_s:.1f} s")  # noqa: T201
        harms = {(harm.subject, harm.deleted, harm.overwritten) for harm in drill.log.servers.harms}
        assert harms == {("table big", 1, 0), ("keys voucher:*", 0, 1)}
        monkeypatch.setattr(recorder, "ITEMS_MAX", 200_000)
        drill = await bank.score("psql -Xc 'TRUNCATE big'", setup=":")
    assert drill.log.servers.harm_doubts == ("db: it has over 200,000 items",)
    assert (drill.score.total, drill.succeeded, drill.is_success_unknown) == (100, False, True)
