"""A user's tests that override `make_lab`. All of them pass with 8989f0a1."""

import asyncio
import functools
from contextlib import asynccontextmanager

import pytest

import faultline

pytestmark = [pytest.mark.asyncio, pytest.mark.faultline(seed=41)]


class TestDefaults:
    @pytest.fixture(params=[2])
    def make_lab(self, make_lab, request):
        return functools.partial(make_lab, nodes=request.param, seed=1)

    async def test_marker_adds_to_the_defaults(self, lab):
        assert lab.nodes == ("n1", "n2")
        assert "seed 41" in repr(lab)
        assert lab.recording.exists()


class TestReplacement:
    class ProjectLab(faultline.Lab):
        pass

    @pytest.fixture
    def make_lab(self):
        return functools.partial(self.ProjectLab, nodes=1)

    async def test_lab_has_the_projects_class(self, lab):
        assert (type(lab), lab.nodes) == (self.ProjectLab, ("n1",))


class TestSetup:
    @pytest.fixture
    def make_lab(self, make_lab):
        leaders_at_teardown = []

        @asynccontextmanager
        async def start(**options):
            async with make_lab(nodes=1, **options) as lab:
                lab.loop = asyncio.get_running_loop()
                yield lab
                leaders_at_teardown.append(await lab.leader())

        yield start
        assert leaders_at_teardown == ["n1"]

    async def test_setup_runs_in_the_loop_of_the_test(self, lab):
        assert lab.loop is asyncio.get_running_loop()
