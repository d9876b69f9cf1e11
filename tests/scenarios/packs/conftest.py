from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios.packs.registry import REGISTRY


@pytest.fixture(autouse=True)
def isolated_user(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Run in an empty directory, as a user without configured packs."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.delenv("FAULTLINE_PACKS", raising=False)
    monkeypatch.chdir(tmp_path)
    yield
    REGISTRY.reset()
