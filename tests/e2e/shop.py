"""A small application: an API that charges an order twice if the driver retries it, unless IDEMPOTENT is 1."""

from tests.cluster.user_systems.sim.servers.rig import python_table

API = """
listener = socket.create_server(('127.0.0.1', {client}))
while True:
    connection, _ = listener.accept()
    with connection, open('{data}/charges', 'a+') as file:
        order = connection.recv(99).decode()
        file.seek(0)
        if order and not ({param.idempotent} and order in file.read().split()):
            print(order, file=file, flush=True)
        if order:
            time.sleep(0.1)
            connection.send(b'ok')
"""
DRIVER = """
for order in range(1, {param.orders} + 1):
    while True:
        try:
            with socket.create_connection(('127.0.0.1', {api.client.proxy})) as connection:
                connection.send(b'%d' % order)
                if connection.recv(9) == b'ok':
                    break
        except OSError:
            time.sleep(0.2)
"""
CHARGED_ONCE = "sort {api.data}/charges | uniq -d | sed 's/.*/order & was charged twice/'"


def check_table(name, script, keys=""):
    """Unless `keys` has a `within`, the check fails at once."""
    keys += "" if "within" in keys else "\nwithin = '0s'"
    return f"[check.{name}]\ncommand = ['/bin/sh', '-c', '''{script} ''']\n{keys}\n"


def describe_shop(checks=None, driver=DRIVER, driver_keys="", top=""):
    return (
        f"{top}\n[param]\nidempotent = 0\norders = 100000\n"
        + python_table("server.api", API, "ports = ['client']\nproxied = ['client']\nfile.charges = ''")
        + python_table("server.shop", driver, f"driver = true\n{driver_keys}")
        + (check_table("charged-once", CHARGED_ONCE) if checks is None else checks)
    )
