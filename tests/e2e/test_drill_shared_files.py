"""A drill starts no second copy of an application that writes a file outside its data directories."""

import pytest

from scenarios.drill.servers.control import Control
from scenarios.drill.servers.shared_files import describe_shared_file
from tests.e2e.test_servers import start_text

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

SERVER = """
[server.%s]
ports = ["main"]
command = ["{python}", "-ISc", '''
import signal, socket, sys
files = [open(path, "wb", 0) for path in sys.argv[2:]]
for file in files: file.write(b"x")
source = open(socket.__file__)
ready = socket.create_server(("127.0.0.1", int(sys.argv[1])))
signal.pause()
''', "{main}", %s]
"""


async def test_only_a_data_file_outside_the_run_is_shared(labs, tmp_path, runtime):
    shared = tmp_path.resolve() / "shop.db"
    text = SERVER % ("tidy", f'"{{data}}/shop.db", "{tmp_path}/shop.log"') + SERVER % ("web", f'"{shared}"')
    lab = await start_text(labs, text)
    assert describe_shared_file(lab.view, runtime / "run").startswith(f"web writes {shared}, ")
    await lab.order("crash web")
    await lab.until(lambda view: view.nodes["n2"].process == "down")
    assert describe_shared_file(lab.view, runtime / "run") == ""


async def test_forbidden_control_starts_nothing_and_excuses_nothing():
    control = Control(None)  # it could not start the servers of this drill
    control.forbid("web writes shop.db")
    await control.watch()
    assert await control.list_failures(10) == []
    assert (await control.rehearse("repair")).error == control.error == "web writes shop.db"
