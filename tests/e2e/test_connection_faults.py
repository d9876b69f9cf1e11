"""What a program sees of `delay-response` and `lose-connection` is the same in simulation and in real time."""

from pathlib import Path

import pytest

from tests.cluster.user_systems.proxy.network import until
from tests.cluster.user_systems.sim.servers.rig import python_table
from tests.cluster.user_systems.sim.servers.test_applications import run_story
from tests.e2e.shop import check_table
from tests.e2e.test_servers import start_text
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

API = """
import contextlib, threading
def serve(connection):
    with connection, contextlib.suppress(OSError):
        while request := connection.recv(99):
            path = request.split()[1]
            connection.sendall(b'HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (len(path), path))
            if path == b'/last':
                return
listener = socket.create_server(('127.0.0.1', {client}))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1]).start()
"""
# It notes only what a fault has caused.
DRIVER = """
import re
def note(text):
    with open('{data}/notes', 'a') as file:
        print(text, file=file)
def send(path, connection=None):
    connection = connection or socket.create_connection(('127.0.0.1', {api.client.proxy}))
    connection.sendall(b'POST /%s HTTP/1.1\\r\\n\\r\\n' % path)
    return connection
def read_all(connection, began):
    with connection, connection.makefile() as file:
        paths = re.findall('\\n/([a-z]+)', file.read())
    if time.monotonic() - began >= 1:
        note('late: ' + ' '.join(paths))
def is_answered(connection):
    connection.settimeout(0.4)
    try:
        return connection.recv(1, socket.MSG_PEEK)
    except TimeoutError:
        return False
    finally:
        connection.settimeout(None)
while True:
    began = time.monotonic()
    connection = send(b'first')
    is_answered(connection)
    read_all(send(b'last', connection), began)
    began = time.monotonic()
    connection = send(b'half')
    connection.shutdown(socket.SHUT_WR)
    read_all(connection, began)
    with send(b'impatient') as connection:
        if not is_answered(connection):
            note('gave up')
    with send(b'idle') as connection:
        status = connection.recv(99).split()[1].decode()
        try:
            send(b'last', connection).recv(99)
        except ConnectionError:
            note('reset after ' + status)
    time.sleep(0.05)
"""
FILE = (
    python_table("server.api", API, "ports = ['client']\nproxied = ['client']")
    + python_table("server.user", DRIVER, "driver = true")
    + check_table("quiet", "cat {user.data}/notes 2>/dev/null | sort | paste -sd, -")
)
FAULTS = (
    "delay-response user for 1s after /first",
    "delay-response user for 1s after /half",
    "delay-response user for 10min after /impatient",
    "lose-connection user after /idle",
)
NOTES = ["gave up", "late: first last", "late: half", "reset after 200"]


@needs("native")
def test_simulated_program(tmp_path):
    path = tmp_path / "app.toml"
    path.write_text(FILE)
    story = run_story(path, *(f"at 0.5 {fault}" for fault in FAULTS), for_s=4)
    assert story.headline == ",".join(NOTES)


@pytest.mark.processes
async def test_real_program(labs):
    lab = await start_text(labs, FILE)
    view = await lab.until(lambda view: view.traffic.requests.groups)
    for fault in FAULTS:
        await lab.order(fault)
    notes = Path(view.servers[1].data_dir, "notes")
    await until(lambda: notes.exists() and set(notes.read_text().splitlines()) >= set(NOTES))
    await lab.until(lambda view: not view.faults)  # the delay of ten minutes has ended with its caller's timeout
