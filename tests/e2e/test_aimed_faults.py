"""Faults that wait for a request, in real time."""

import json
import re
from pathlib import Path

import pytest

import faultline
from tests.cluster.user_systems.proxy.network import until
from tests.cluster.user_systems.sim.servers.rig import python_table
from tests.e2e import cli_process
from tests.e2e.shop import CHARGED_ONCE, check_table
from tests.e2e.test_servers import finish, start_text
from tests.tui.modes.own.test_servers import UI
from tests.tui.row_text import joined_text
from tui.cli.own.examples import EXAMPLES_DIR
from tui.modes.own.panes import narrator, requests

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

API = """
listener = socket.create_server(('127.0.0.1', {client}))
while True:
    connection, _ = listener.accept()
    with connection, open('{data}/charges', 'a') as file:
        if request := connection.recv(99).split():
            print(request[1].decode().rpartition('/')[2], file=file, flush=True)
            connection.send(b'HTTP/1.1 201 Created\\r\\nContent-Length: 0\\r\\n\\r\\n')
"""
# It saves its progress as soon as it has a response, so a crash repeats an order only if the proxy holds that response.
DRIVER = """
with open('{data}/done', 'ab', 0) as done:
    while True:
        try:
            with socket.create_connection(('127.0.0.1', {api.client.proxy})) as connection:
                connection.send(b'POST /charges/%d HTTP/1.1\\r\\n\\r\\n' % done.tell())
                if connection.recv(99):
                    done.write(b'.')
        except OSError:
            pass
        time.sleep(0.02)
"""
SHOP = (
    python_table("server.api", API, "ports = ['client']\nproxied = ['client']\nfile.charges = ''")
    + python_table("server.shop", DRIVER, "driver = true")
    + check_table("charged-once", CHARGED_ONCE)
)


def read_charges(data_dir):
    return Path(data_dir, "charges").read_text().split()


def count_answered(view):
    return sum(group.count - group.losses for group in view.traffic.requests.groups.values())


async def test_lost_response_and_crash_each_repeat_the_request_that_they_struck(labs):
    lab = await start_text(labs, SHOP)
    view = await lab.until(lambda view: count_answered(view) >= 10)
    assert narrator.narrate(view).suggestion == "Try :lose-response shop after POST /charges/?"
    for number, verb in enumerate(("lose-response any", "crash shop for 1ms"), 1):
        await lab.order(f"{verb} after post /charges/7")
        view = await lab.until(lambda view, number=number: len(view.traffic.requests.strikes) == number)
        goal = count_answered(view) + 3
        await lab.until(lambda view, goal=goal: count_answered(view) >= goal)
    await lab.order("pause shop after DELETE")
    screen = joined_text(requests.rows(await lab.until(lambda view: view.traffic.interception.rules), UI, 80, 6))
    assert "waiting: pause shop after DELETE" in screen
    assert re.search(r"shop → api +POST /charges/\d+ +→ 201 .* 2 lost", screen)
    struck = re.findall(r"shop (?:lost the response to|killed after) POST /charges/(\d+)", screen)
    view = await finish(lab)
    charges = read_charges(view.servers[0].data_dir)
    assert [order for order in dict.fromkeys(charges) if charges.count(order) > 1] == struck
    assert len(struck) == 2
    assert view.checks["charged-once"].state == "violated"


@pytest.mark.slow
def test_report_tells_the_story_of_a_lost_response(runtime, tmp_path):
    script = tmp_path / "lost.txt"
    script.write_text('at 0.5 lose-response checkout after "POST /charges"')
    shop = str(EXAMPLES_DIR / "shop.toml")
    done = cli_process.faultline(runtime, "own", shop, "--headless", "--script", str(script), "--for", "3s")
    assert (done.returncode, "cannot save" in done.stderr) == (1, False)
    order = re.match(r"VIOLATION  order (A\d+) was charged 2 times", done.stdout)[1]
    request = f'checkout to payments: POST /charges {{"order": "{order}"}} → 201 Created'
    loss = "the response to checkout is lost, and that connection is reset"
    assert [line.partition(" s  ")[2] for line in done.stdout.splitlines()[1:4]] == [request, loss, request]


def test_aimed_line_is_done_only_if_it_strikes(runtime, tmp_path):
    script = tmp_path / "aims.txt"
    script.write_text("at 0 pause shop for 100ms after POST returns data\nat 0 crash any after DELETE")
    (tmp_path / "shop.toml").write_text(SHOP)
    options = ("--headless", "--json", "--script", str(script), "--for", "3s")
    report = json.loads(cli_process.faultline(runtime, "own", str(tmp_path / "shop.toml"), *options).stdout)
    assert [line["outcome"] for line in report["script"]] == ["done", "cancelled"]
    assert report["script"][0]["detail"] == "aimed at the next matching request"  # not "armed", since it has struck
    assert [each["label"] for each in report["struck"]] == ["POST /charges/?"]
    assert report["checks"]["charged-once"]["state"] == "ok"  # the pause has only delayed its response


async def test_fault_that_never_strikes_makes_the_run_vacuous(tmp_path):
    (tmp_path / "shop.toml").write_text(SHOP)
    async with faultline.Lab(servers=tmp_path / "shop.toml") as lab:
        await lab.run("every 100ms crash shop after DELETE /charges")
        await until(lambda: len(read_charges(lab.endpoints["api"].data_dir)) >= 20)
        assert (await lab.run("heal")).detail.endswith("cancelled 1 waiting fault")
        report = await lab.finish()
    assert report.verdict == "vacuous"
    miss = (
        """'crash shop after "DELETE /charges"' never struck: """
        "no later request matched `DELETE /charges`; without their values, its target sent `POST /charges/?`"
    )
    stall = report.details["notes"][-1:] if report.details["stall"] else []  # a loaded host can stall in any run
    assert report.reason == "; ".join([f"vacuous run: {miss}", *stall])
