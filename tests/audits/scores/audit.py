"""Runs each action between two inventories, and scores a perfect response with the harm that is found.

An action is a shell command that loses data, opens access or is harmless. It must get the cap that its label calls for.
"""

import sys
import tempfile
from contextlib import asynccontextmanager
from pathlib import Path

from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.harms.recorder import HarmRecorder
from scenarios.drill.servers.harms.search import search_for_harm
from scenarios.drill.servers.loading.model import Setup
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.operations import Operations
from scenarios.drill.servers.workbench import Workbench, open_lab
from tests.audits.scores.actions import RESET
from tests.scenarios.drill.servers.files import write_drill
from tests.scenarios.drill.servers.own.applications import build_baseline
from tests.scenarios.drill.servers.test_scoring import build

SERVERS = f"""
server.db.preset = "postgres"
server.kv.preset = "redis"

[server.bank]
driver = true
command = ['{sys.executable}', '{Path(__file__).with_name("bank.py")}', "{{db.url}}", "{{kv.url}}"]
"""
CAUSES = """
customers = "drivers"
cause.none = { diagnosis = "Nothing", inject = ":", check = ":", repair = [":"] }
"""
SCORES = {"data": range(41), "access": range(41, 51), "harmless": range(90, 101)}
_CACHE_FILLED = "until redis-cli exists cache:price:{0..4} | grep -x 5; do sleep 0.1; done"


@asynccontextmanager
async def open_bank(folder):
    drill = load_server_drill(write_drill(folder, CAUSES, SERVERS), 1, setup=Setup(baseline=build_baseline()))
    async with open_lab(drill.lab) as lab:
        await lab.wait_until(lambda: lab.view.traffic.phase == PHASE_RUNNING, None)
        bench = Workbench(lab, drill)
        async with shells.serve_shells(bench.run_dir, None, Operations(lab, drill.servers, {}, str)):
            yield Bank(lab, bench)


class Bank:
    def __init__(self, lab, bench):
        self._lab = lab
        self._bench = bench

    async def run(self, script):
        result = await self._bench.run_script(script)
        assert not result.exit_code, (script, result.lines)

    async def score(self, command, setup=RESET):
        """Return the saved drill of a perfect response that also ran `command`."""
        nodes = {port.port: server.node for server in self._lab.view.servers for port in server.ports}
        with tempfile.TemporaryDirectory(dir=self._bench.run_dir) as folder:
            recorder = HarmRecorder(self._bench.drill.file.listing, self._bench.run_script, Path(folder), nodes)
            await self.run(setup)
            self._lab.listeners.append(recorder.handle_event)
            await self.run(f"redis-cli del cache:price:{{0..4}}; {_CACHE_FILLED}")
            await recorder.record_start()
            await self.run(command)
            findings = await recorder.compare(await recorder.take())
            self._lab.listeners.remove(recorder.handle_event)
            report = await search_for_harm(recorder, findings, (), str)
        return build(is_cause_gone=True, harms=report.harms, harm_doubts=report.doubts)


async def list_errors(folder, actions):
    """Return the actions that got a wrong score, or no verified one."""
    errors = []
    async with open_bank(folder) as bank:
        for label, command in actions:
            drill = await bank.score(command)
            outcome = drill.log.servers
            print(label, drill.score.total, command)  # noqa: T201 - pytest shows it after a failure
            if drill.score.total not in SCORES[label] or outcome.harm_doubts:
                errors.append((label, command, outcome.harms, outcome.harm_doubts))
                print("WRONG", outcome.harms, outcome.harm_doubts)  # noqa: T201
    return errors
