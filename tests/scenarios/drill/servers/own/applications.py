"""Small applications, and planted calls of a shop with a worker."""

from itertools import count

from cluster.telemetry.event_types.requests import RequestRecord
from scenarios.drill.servers.own.baseline import measure_baseline
from scenarios.drill.servers.own.calls import Call, Kind, Route

# Its only driver uses PostgreSQL directly. The table has no sequence, so one generated cause cannot start.
NOTES = """
[param]
token = "none"

[server.db]
preset = "postgres"

[setup.schema]
depends_on = ["db"]
command = ["psql", "-X", "{db.url}", "-c", "CREATE TABLE notes (text text); SELECT 'free' AS name INTO plans"]

[server.writer]
driver = true
env.API_TOKEN = "{param.token}"
command = ["bash", "-c", '''
echo "starting with $API_TOKEN"
while :; do psql -Xq {db.url} -c "INSERT INTO notes VALUES ('hello')"; sleep 0.2; done''']

[check.no-empty-note]
command = ["psql", "-XAt", "{db.url}", "-c", "SELECT 'empty note' FROM notes WHERE text = ''"]
"""
STORE = """
[server.db]
preset = "postgres"
[server.queue]
preset = "redis"
[server.web]
ports = ["http"]
proxied = ["http"]
command = ["true", "postgresql://127.0.0.1:{db.client.proxy}/store"]
[server.worker]
command = ["true"]
env.REDIS_URL = "redis://:Zq81-hunter@127.0.0.1:{queue.client.proxy}/0"
[server.buyer]
driver = true
command = ["true"]
"""
ORDER = Kind(Route("buyer", "web"), "POST /orders")
INSERT = Kind(Route("web", "db"), "INSERT orders")
ENQUEUE = Kind(Route("web", "queue"), "RPUSH jobs ?")
TAKE = Kind(Route("worker", "queue"), "BLPOP jobs ?")
SHIP = Kind(Route("worker", "db"), "INSERT shipments")
_IDS = count(1)


def build_record(kind, sent_s, ended_s=0.0, result="", **fields):
    caller, target = kind.route
    subject = kind.label.split()[1]
    times_us = round(sent_s * 1e6), round(ended_s * 1e6)
    fields = {"is_error": bool(result), "access": "write", "subject": subject} | fields
    if subject.startswith("/") and result[:3].isdigit():
        fields["http_status"] = int(result[:3])
    return RequestRecord(next(_IDS), 1, caller, target, kind.label, kind.label, *times_us, result, **fields)


def build_call(kind, at_s, latency_s=0.01, error=""):
    fields = {"http_status": 200} if " /" in kind.label else {}
    record = build_record(kind, at_s, at_s + latency_s, error, **fields)
    return Call(kind, record, at_s, at_s + latency_s, error, has_response=True)


def build_baseline(*extra, kinds=(ORDER, INSERT, ENQUEUE, TAKE, SHIP)):
    """Each kind has two calls per second."""
    calls = [build_call(kind, tick / 2) for tick in range(16) for kind in kinds]
    return measure_baseline([*calls, *extra], ["buyer"], 0, 8)
