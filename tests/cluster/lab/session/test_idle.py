"""The session that is used when no lab is running."""

import pytest

from cluster.core.errors import UsageError
from cluster.lab.session.idle import IdleSession


async def test_idle_session_rejects_commands_and_has_no_events() -> None:
    session = IdleSession("this is a picture")
    with pytest.raises(UsageError, match="this is a picture"):
        await session.submit("heal")
    await session.close()
    assert [batch async for batch in session.events()] == []
