"""The dashboard of an application."""

import re

from msgspec.structs import replace

from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.fold import fold
from tests.tui.modes.own.sample_servers import sample_servers
from tests.tui.modes.own.test_servers import UI
from tests.tui.row_text import lines
from tui.modes.own.panes import requests
from tui.modes.registry import load_modes_for
from tui.shell.help.help_entries import help_entries


def sample_application():
    view = sample_servers().view
    servers = tuple(
        replace(each, name=name, group=name, has_role=False, is_driver=name == "shop")
        for each, name in zip(view.servers, ("db", "api", "shop"), strict=True)
    )
    return replace(view, lab=replace(view.lab, servers=servers))


def test_polling_takes_one_row_and_failures_stay_visible():
    view = sample_application()
    sent = [("n2", "GET poll", "nil")] * 50 + [("n2", "MULTI", "OK")] * 99
    sent += [("n2", "GET rare", "1"), ("n2", "SET full", "OOM"), ("n3", "SADD orders", "1")]
    records = tuple(
        RequestRecord(number, 1, source, "n1", text, text, view.now_us, view.now_us, result, result == "OOM")
        for number, (source, text, result) in enumerate(sent, 1)
    )
    rows = requests.rows(fold(view, RequestsLogged(view.now_us, records)), UI, 80, 3)
    assert [" ".join(line.split()) for line in lines(rows)] == [
        "shop → db SADD orders → 1 ×1",
        "api → db GET poll → nil ×50",
        "api → db SET full → OOM ×1 1 error",
    ]


def test_help_mentions_no_leader_and_no_rumor():
    modes = load_modes_for(sample_application())
    texts = [entry.label + entry.text for query in ("", "e") for entry in help_entries(modes, UI, query)]
    texts.append(repr(modes.current(UI).help(replace(UI, mode="REPLAY")).legend))
    assert [text for text in texts if re.search(r"leader|rumor|majority", text)] == []
