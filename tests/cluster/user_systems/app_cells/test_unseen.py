"""Which routes real time reports as unseen."""

import pytest

from cluster.server_file.config import parse_server_file
from cluster.telemetry.applications.work import RequestKind
from cluster.user_systems.app_cells.unseen import DirectPort, list_unseen_routes
from cluster.user_systems.workloads import WORKLOADS
from tui.cli.app.unseen import explain_unseen

FILE = """
[server.bank]
command = ["bank", "{http}", "{admin}"]
ports = ["http", "admin"]
proxied = ["http"]
each.direct = "localhost:{http}"
each.proxy = "localhost:{http.proxy}"
[check.paid]
command = ["audit", "{bank.http}"]
[setup.accounts]
command = ["seed", "{bank.http}"]
[server.api]
command = ["api"]
"""
SEEN = [RequestKind(caller="api", target="bank", shape="POST /charges")]
BOTH = 'env.A = "{bank.http.proxy} {bank.http}"'


def explain(lines, kinds=SEEN, connected=(), top=""):
    file = parse_server_file(top + FILE + lines, "app.toml", WORKLOADS)
    return [explain_unseen(route) for route in list_unseen_routes(file, connected, kinds)]


@pytest.mark.parametrize(
    ("lines", "kinds", "ending"),
    [
        ('env.A = "http://127.0.0.1:{bank.http}/"', [], "api is given {bank.http}; give it {bank.http.proxy} instead"),
        ('file."api.conf" = "{bank.each.direct}"', [], "give it {bank.http.proxy} instead"),
        (BOTH, [], "give it {bank.http.proxy} instead"),
        (
            'extra_args = ["{bank.http.proxy}", "{bank.admin}"]',
            SEEN,
            'add "admin" to the `proxied` list of bank, and use {bank.admin.proxy}',
        ),
    ],
)
def test_program_that_is_given_a_servers_own_port_is_named_with_the_remedy(lines, kinds, ending):
    [text] = explain(lines, kinds)
    assert text.startswith("api to bank, ")
    assert text.endswith(ending)


@pytest.mark.parametrize(
    ("lines", "top"),
    [
        ('env.A = "{bank.http.proxy} {bank.each.proxy}"', ""),
        (BOTH, ""),
        ('ready = { command = ["probe", "{bank.http}"] }', ""),
        ('suite = true\nenv.A = "{bank.http}"', ""),
        ('env.A = "{bank.http}"', 'network = "private"'),
    ],
    ids=["proxy", "calls the proxy", "probe", "suite", "private network"],
)
def test_file_whose_requests_pass_the_proxies_has_no_unseen_route(lines, top):
    assert explain(lines, top=top) == []


@pytest.mark.parametrize(("port", "words"), [("http", "connects to {bank.http};"), ("", "to an undeclared port;")])
def test_sampled_connection_counts_even_if_the_proxy_is_used_too(port, words):
    [text] = explain(BOTH, connected=[DirectPort("n2", "n1", port)])
    assert words in text
