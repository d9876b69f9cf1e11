"""Simulated servers see a date at which their certificates are valid."""

import pytest
from msgspec.structs import replace

from cluster.server_file.model import Server
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.servers.certificates import find_latest_issue_s
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.programs import needs

ISSUED_S = 1_799_529_502  # it is valid for one day
CERTIFICATE = """\
-----BEGIN CERTIFICATE-----
MIIBcjCCARmgAwIBAgIUXxRFXNoNxoONNUiSxu2X1Hq1SO0wCgYIKoZIzj0EAwIw
DzENMAsGA1UEAwwEdGVzdDAeFw0yNzAxMDkyMTE4MjJaFw0yNzAxMTAyMTE4MjJa
MA8xDTALBgNVBAMMBHRlc3QwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAARPC2m8
t6GAV4iVWsZDxWgKLKvgHAsHZBMvQRFj3GXAoPHXLVaafoTrr/BHFk2U+nr07PJI
IgseJ8o3UdbqKxlfo1MwUTAdBgNVHQ4EFgQUmhpulRCi+zj1KOqWQMjsUtk4gI8w
HwYDVR0jBBgwFoAUmhpulRCi+zj1KOqWQMjsUtk4gI8wDwYDVR0TAQH/BAUwAwEB
/zAKBggqhkjOPQQDAgNHADBEAiBqPu2rjOSZ2Ps7M2d8BYlPv9vY9ykiDkBeGioh
2As47wIgQLEv396AxuK7ExFtMxHv19AVmDJebKSOPTT3PTRommM=
-----END CERTIFICATE-----
"""


@pytest.fixture(autouse=True)
def _files(tmp_path):
    (tmp_path / "tls").mkdir()
    (tmp_path / "tls/node.crt").write_text(CERTIFICATE)
    (tmp_path / "tls/node.conf").write_text("tls-cert-file 'node.crt'")
    (tmp_path / "bundle.pem").write_text(CERTIFICATE * 100)
    (tmp_path / "broken.pem").write_text(CERTIFICATE.replace("MII", "M"))


@pytest.mark.parametrize(
    ("fields", "is_found"),
    [
        ({"command": ("db", "--cert-file=tls/node.crt")}, True),
        ({"command": ("db", "--certs-dir", "tls")}, True),
        ({"command": ("db", "tls/node.conf")}, True),
        ({"init": ("sh", "-c", "cp tls/node.crt /data")}, True),
        ({"env": {"CERT": "tls/node.crt"}}, True),
        ({"files": {"node.crt": CERTIFICATE}}, True),
        ({"command": ("db", "bundle.pem", "broken.pem", "missing.pem", "/dev/zero", "x" * 5_000)}, False),
    ],
)
def test_certificates_that_a_table_names_are_found(tmp_path, fields, is_found):
    server = replace(Server(node="n1", name="db", group="db", command=("db",)), **fields)
    assert find_latest_issue_s(server, str(tmp_path)) == (ISSUED_S if is_found else 0)


@needs("native")
@pytest.mark.exhaustive
def test_server_starts_an_hour_after_its_certificate_was_issued(tmp_path):
    code = "print(int(time.time())); time.sleep(1e6)"
    (tmp_path / "lab.toml").write_text(python_table("server.a", code, "env.CERT = '{dir}/tls/node.crt'"))
    events = []
    with open_sweep(tmp_path / "lab.toml", for_s=1, faults="none") as (launcher, plan):
        run_program(launcher, choose_setup(plan, 0), events.append)
    [date_s] = [int(line.text) for event in events if isinstance(event, StderrLogged) for line in event.lines]
    assert date_s == ISSUED_S + 3_600
