"""Runs programs and server files on the simulated network."""

import sys
import textwrap
import uuid
from contextlib import closing, contextmanager

from cluster.core.types import SECOND
from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.server_spec import count_default_clients
from cluster.user_systems.sim.plan import build_plan
from cluster.user_systems.sim.search.sweep import open_servers
from cluster.user_systems.sim.servers.files import add_servers, load_simulated_servers
from cluster.user_systems.sim.servers.loop import VirtualClock, VirtualLoop
from cluster.user_systems.sim.servers.networking.network import Network
from cluster.user_systems.sim.servers.networking.wires import Wires
from cluster.user_systems.sim.servers.programs import Programs
from cluster.user_systems.sim.servers.sandbox import Sandbox, build_environment
from cluster.user_systems.sim.setup import ProgramSetup, parse_commands

OPTIONS = UserNodeOptions(command=())


def run_alone(folder, command, *, seed=0, **settings):
    """Run one program until it exits. Return its status and its output."""
    setup = ProgramSetup(seed=seed, nodes=("n1",), clients=1, options=OPTIONS, duration_us=0, stalls_threads=seed > 0)
    (folder / "n1").mkdir(parents=True)
    file = ServerFile(path="", servers=(Server(node="n1", name="a", group="a", command=tuple(command)),))
    loop = VirtualLoop(VirtualClock())
    network = Network(Wires(loop, seed, OPTIONS), {})
    exits = []
    with closing(Programs(setup, Sandbox(file, folder), network, str(folder / "n1"), lambda *_: None)) as programs:
        program = programs.start("n1", command, build_environment({}), exits.append, machine="n1", settings=settings)
        while not exits:
            due = [each for each in (loop.next_due_us, programs.next_due_us) if each is not None]
            loop.clock.lab_us = max(loop.clock.lab_us, min(due))
            assert loop.clock.lab_us < 120 * SECOND, "it never finished"
            loop.advance()
            programs.advance()
    return exits[0].status, list(program.log_tail)


def fill_unique_name(text):
    """Replace UNIQUE with a new file name.

    A simulated server uses the host's file in /tmp or /dev/shm if one of that name exists, so a fixed name is not safe.
    """
    return text.replace("UNIQUE", uuid.uuid4().hex)


def python_table(table, code, keys=""):
    """Return a table of a server file, whose command runs `code`."""
    code = "import os, signal, socket, time\n" + textwrap.dedent(code)
    return f"[{table}]\ncommand = ['{sys.executable}', '-Suc', '''{code}\n''']\n{keys}\n"


@contextmanager
def open_sweep(path, *script, for_s=5, params=None, **options):
    """Yield the launcher and the plan for a server file."""
    file = load_simulated_servers(str(path), params=params)
    shared = add_servers(OPTIONS, file)
    lines = parse_commands("\n".join(script), "script", file.nodes, file.workload, shared.servers) if script else ()
    clients = count_default_clients(file)
    plan = build_plan(shared, file.nodes, clients, duration_us=for_s * SECOND, script=lines, **options)
    with open_servers(file) as program:
        yield program.launcher, plan
