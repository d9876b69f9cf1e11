"""Frees the parsed sources after the last architecture test."""

from collections.abc import Iterator

import pytest

from tests.architecture.source import release_sources


@pytest.fixture(scope="package", autouse=True)
def _release_sources() -> Iterator[None]:
    yield
    release_sources()
