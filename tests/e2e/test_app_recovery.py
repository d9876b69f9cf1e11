"""`faultline app`, with real programs that recover late, never, or only because they are restarted."""

import re

import pytest

from tests.e2e.test_app_command import COURIER, DEPOT, NO_FINDING, QUICK_RECOVERY, app, describe_customer
from tests.programs import needs

__all__ = ["app"]

pytestmark = [pytest.mark.exhaustive, needs("native")]

VAN = f'[server.van]\ndepends_on = ["depot"]\ncommand = [{COURIER}, "van", "{{depot.http.proxy}}"]\n'
BREAKER = f"""{DEPOT}
[server.desk]
command = [{COURIER}, "breaker", "{{http}}", "{{depot.http.proxy}}"]
ports = ["http"]
proxied = ["http"]
[server.customer]
driver = true
command = [{COURIER}, "customer", "{{desk.http.proxy}}", "stubborn"]
{NO_FINDING}"""
LEDGER = """
[server.db]
preset = "redis"
[server.buyer]
driver = true
command = ["sh", "-c", '''
for n in $(seq 100 999); do
    redis-cli -u {db.url} rpush charges A$n && sleep 0.2 && continue
    AT_ERROR
    exit 1
done''']
[check.charged-once]
within = "0s"
command = ["sh", "-c", "redis-cli -u {db.url} lrange charges 0 -1 | sort | uniq -d | sed 's/$/ was charged twice/'"]
"""


def test_only_the_fault_that_leaves_a_worker_stuck_fails(app):
    report = app(QUICK_RECOVERY + describe_customer("stubborn") + VAN + NO_FINDING, "--only", "response lost")
    cells = {cell["caller"]: cell for cell in report["cells"]}
    assert (report["verdict"], cells["customer"]["result"], cells["van"]["result"]) == ("violation", "pass", "fail")
    assert report["failures"][0]["story"]["headline"].startswith("van got stuck")


def test_slow_recovery_passes_unless_the_file_allows_less_time(app):
    only = ("--only", "desk to depot … response lost")
    [cell] = app(BREAKER, *only)["cells"]
    assert cell["result"] == "pass"
    [note] = cell["notes"]
    assert re.fullmatch(r"the application needed 10\d s after the last fault to work as before", note)
    [failure] = app(QUICK_RECOVERY + BREAKER, *only)["failures"]
    assert "still fails, 20 s after the last fault" in failure["story"]["lines"][-1]["text"]
    assert "time_to_recover" in failure["story"]["advice"][0]


@needs("redis-server", "redis-cli")
def test_restarted_driver_that_repeats_its_ids_proves_nothing(app):
    [cell] = app(LEDGER.replace("AT_ERROR", ""), "--only", "response lost")["cells"]
    assert cell["result"] == "unknown"
    assert cell["reason"].startswith("charged-once fails only if faultline restarts buyer")


@needs("redis-server", "redis-cli")
def test_real_double_charge_is_told_from_a_drivers_repeated_ids(app):
    report = app(LEDGER.replace("AT_ERROR", "redis-cli -u {db.url} rpush charges A$n"), "--only", "response lost")
    assert report["failures"][0]["story"]["headline"] == "A102 was charged twice"
