"""The read mode in a `consul://` client URL."""

import pytest

from cluster.server_file.errors import ServerFileError
from tests.cluster.server_file.test_config import DB, expand, parse


@pytest.mark.parametrize(
    ("suffix", "mode"), [("", "consistent"), ("/?default", "default"), ("?{param.reads}", "stale")]
)
def test_read_mode_is_not_part_of_the_address(suffix, mode):
    (server,) = expand(parse(f'param.reads = "stale"\n{DB}client = "consul://127.0.0.1:{{client}}{suffix}"'))
    assert (server.client.read_mode, server.address) == (mode, "127.0.0.1:1000")


@pytest.mark.parametrize("url", ["consul://127.0.0.1:{client}?stal", "consul://:token@127.0.0.1:{client}"])
def test_unknown_mode_and_credentials_are_rejected(url):
    with pytest.raises(ServerFileError) as caught:
        parse(f'{DB}client = "{url}"')
    assert caught.value.key == "server.db.client"
