"""Authentication and readiness of the built-in broker. The bus contract is in tests/scenarios/kit/test_bus.py."""

from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.group import GroupSpec
from scenarios.backends.mqtt.client import MqttClient
from scenarios.backends.mqtt.embedded import prepare
from tests.scenarios.backends.servers import embedded

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with embedded("mqtt", tmp_path_factory.mktemp("mqtt")) as url:
        yield url


@pytest.mark.parametrize("who", ["", "faultline:guessed@"])
async def test_wrong_password_gets_no_session(url: str, who: str) -> None:
    with pytest.raises(EnvironmentFailed, match="Not authorized"):
        async with MqttClient(f"mqtt://{who}127.0.0.1:{urlsplit(url).port}", "stranger"):
            pass


async def test_client_can_reconnect_before_its_old_connection_ends(url: str) -> None:
    async with MqttClient(url, "giver") as giver, MqttClient(url, "taker", persistent=True) as first:
        await first.subscribe("orders", 1)
        async with MqttClient(url, "taker", persistent=True) as second:
            with pytest.raises(EnvironmentFailed, match="the MQTT broker closed the connection"):
                await first.next()
            await giver.publish("orders", b"1", 1)
            assert (await second.next()).payload == b"1"


@pytest.mark.smoke
async def test_a_clean_session_leaves_nothing_to_resume(url: str) -> None:
    async with MqttClient(url, "giver2") as giver:
        async with MqttClient(url, "comes", persistent=True) as taker:
            await taker.subscribe("goods", 1)
        async with MqttClient(url, "comes"):
            pass
        async with MqttClient(url, "comes", persistent=True) as taker:
            await giver.publish("goods", b"1", 1)
            await taker.subscribe("goods", 1)
            await giver.publish("goods", b"2", 1)
            assert (await taker.next()).payload == b"2"


def test_each_run_has_its_own_password(tmp_path: Path) -> None:
    spec = GroupSpec(("mqtt",), (1_883,), tmp_path, seed=7)
    first, second = (prepare(spec, lambda _process, _event, _fields: None).urls for _ in range(2))
    assert first != second
