"""Two small applications: a shop that charges a retried order twice unless `idempotent` is 1, and a slow store."""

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
STORE = """
listener = socket.create_server(('127.0.0.1', {client}))
while True:
    with listener.accept()[0] as connection:
        if request := connection.recv(999).decode():
            print(request.split()[1].split('/')[-1], file=open('{data}/stored', 'a'), flush=True)
            time.sleep(0.2)
            connection.send(b'HTTP/1.0 200 OK\\r\\nContent-Length: 0\\r\\n\\r\\n')
"""
# It is nearly always between its two steps. Its real bug is that it forgets an order after an error.
BUYER = """
for order in range(100, 9999):
    try:
        with socket.create_connection(('127.0.0.1', {store.client.proxy})) as connection:
            connection.send(b'POST /orders/A%d HTTP/1.0\\r\\n\\r\\n' % order)
            if connection.recv(99):
                print('A%d' % order, file=open('{data}/confirmed', 'a'), flush=True)
    except OSError:
        time.sleep(0.2)
"""
PHANTOMS = "grep -vxFf {buyer.data}/confirmed {store.data}/stored | cat"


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


def describe_store(check=PHANTOMS, buyer=BUYER):
    return (
        python_table("server.store", STORE, "ports = ['client']\nproxied = ['client']")
        + python_table("server.buyer", buyer, "driver = true")
        + check_table("no-phantoms", check, "precheck = false")
    )
