"""The pytest plugin, run by a separate pytest in an empty project."""

from __future__ import annotations

import shlex
from contextlib import closing
from pathlib import Path

import pytest

from cluster.session.playback import Recording
from tests.api.projects import CHECKOUT, assert_nothing_left

pytestmark = pytest.mark.processes

TESTS = """
    import pytest

    pytestmark = [{marker} pytest.mark.faultline(nodes=1, seed=1)]

    @pytest.fixture
    def failing_teardown():
        yield
        raise KeyError

    @pytest.mark.faultline(nodes=2)
    async def test_passes(lab):
        assert lab.nodes == ("n1", "n2")
        assert lab.recording.exists()

    @pytest.mark.faultline(seed=41)
    async def test_fails(lab):
        async with lab.fault("pause n1"):
            assert False

    async def test_fails_in_teardown(failing_teardown, make_lab):
        async with make_lab(nodes=1, seed=42):
            pass

    @pytest.mark.xfail
    async def test_fails_as_expected(make_lab):
        make_lab().recording.touch()
        assert False
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("marker", "arguments"),
    [
        pytest.param("pytest.mark.asyncio,", ("-oasyncio_default_fixture_loop_scope=session",), id="strict"),
        pytest.param("", ("--asyncio-mode=auto", "-pxdist.plugin", "-n2", "--tb=no"), id="auto-xdist"),
    ],
)
def test_only_failed_tests_keep_their_recordings(project, runtime, marker, arguments):
    project.write("test_it.py", TESTS.format(marker=marker))
    output = project.run(*project.pytest_command(*arguments), code=1)
    assert "1 failed, 2 passed, 1 xfailed, 1 error" in output
    commands = [shlex.split(line) for line in output.splitlines() if " replay " in line]
    assert [command[:2] for command in commands] == [[str(CHECKOUT / "faultline"), "replay"]] * 2
    kept = {Path(command[2]) for command in commands}
    assert kept == {path.resolve() for path in project.basetemp.rglob("*.flt")}
    seeds = set()
    for path in kept:
        with closing(Recording(str(path))) as recording:
            assert not recording.damage_warning
            seeds.add(recording.event(0).seed)
    assert seeds == {41, 42}
    assert_nothing_left(runtime)


def test_plugin_loads_nothing_else_and_needs_no_pytest_asyncio(project):
    project.write(
        "test_it.py",
        """
        import sys

        def test_unrelated():
            assert [name for name in sys.modules if name.startswith("faultline.")] == ["faultline.pytest_plugin"]
            assert not {"cluster", "scenarios", "tui", "msgspec", "psutil", "pytest_asyncio"} & set(sys.modules)

        def test_lab(lab):
            pass
        """,
    )
    output = project.run(*project.pytest_command(plugins=()), code=1)
    assert "1 passed, 1 error" in output
    assert "pip install pytest-asyncio" in output
    assert "faultline recordings" not in output


def test_users_own_lab_fixture_takes_precedence(project):
    project.write("conftest.py", "import pytest\n@pytest.fixture\ndef lab():\n    return 'mine'")
    project.write("test_it.py", "def test_it(lab):\n    assert lab == 'mine'")
    project.run(*project.pytest_command())
