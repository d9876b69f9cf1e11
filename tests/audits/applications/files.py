"""Writes a variant's server file and program into a folder."""

import json
import py_compile
import shutil
from pathlib import Path

from tests.audits.applications.shop import BREAKER_S, FOREVER_S
from tests.audits.applications.variants import POSTGRES_STORES

CHECK = "ledger"
_PROGRAM = Path(__file__).with_name("shop.py")
_HTTP_PORT = {"ports": ["client"], "proxied": ["client"]}
_DRIVER_KEYS = {
    "endless": {"driver": True},
    "finite": {"driver": True, "on_exit": "finish"},
    "exits": {"driver": True},
    "quits": {"driver": True},
    "suite": {"suite": True},
}


def write_files(variant, folder, time_to_recover_s=None):
    """Return the path of the server file. A breaker that closes again adds its time to `time_to_recover_s`."""
    folder.mkdir(parents=True, exist_ok=True)
    # Every process would otherwise compile the program again.
    py_compile.compile(shutil.copy(_PROGRAM, folder), doraise=True)
    lines = [f"# {variant}: {variant.harm}"]
    if time_to_recover_s:
        breaker_s = BREAKER_S.get(variant.reaction, 0)
        extra_s = breaker_s if breaker_s < FOREVER_S else 0
        lines.append(f'time_to_recover = "{time_to_recover_s + extra_s}s"')
    for name, table in _build_tables(variant).items():
        lines += ["", f"[{name}]"]
        lines += [f"{key} = {json.dumps(value)}" for key, value in table.items()]
    path = folder / "app.toml"
    path.write_text("\n".join(lines) + "\n")
    return path


def add_line(path, table, line):
    header = f"[{table}]\n"
    path.write_text(path.read_text().replace(header, f"{header}{line}\n"))


def _build_tables(variant):
    def run(role, store_port="{store.client.proxy}", **options):
        options = {**variant._asdict(), "store_port": store_port, **options}
        arguments = [f"{name}={value}" for name, value in options.items()]
        return {"command": ["{python}", "-S", "-c", "import shop; shop.main()", role, *arguments], "cwd": "{dir}"}

    tables = {}
    server = {"depends_on": ["store"]}
    if variant.store in POSTGRES_STORES:
        # Each timeout of a standby leaves a session that waits for the lock. They would soon take every connection.
        tables["server.store"] = {"preset": "postgres", "extra_args": ["-c", "client_connection_check_interval=20s"]}
        tables["setup.schema"] = run("schema", "{store.client}") | server
        server = {"depends_on": ["schema"]}
    elif variant.store == "redis":
        tables["server.store"] = {"preset": "redis"}
    else:
        tables["server.store"] = run("bank", "", port="{client}", data="{data}") | _HTTP_PORT
    if variant.reaction == "exits":
        server["on_exit"] = "restart"

    buyer = {"data": "{data}"}
    cashier_data = "{buyer.data}"
    if variant.shape == "api":
        tables["server.api"] = run("api", port="{client}", data="{data}") | _HTTP_PORT | server
        buyer["api_port"] = "{api.client.proxy}"
        cashier_data = "{api.data}"
    elif variant.shape != "direct":
        tables["server.worker"] = run("worker", name="{name}", data="{data}") | server
    if variant.shape == "standby":
        tables["server.worker"]["count"] = 2
    if variant.reaction == "loader":
        tables["server.loader"] = run("loader") | server
    tables["server.buyer"] = run("driver", **buyer) | _DRIVER_KEYS[variant.driver]

    check = run("check", "{store.client}", driver_data="{buyer.data}", cashier_data=cashier_data)
    check["precheck"] = False  # it would only cost time
    tables[f"check.{CHECK}"] = check
    return tables
