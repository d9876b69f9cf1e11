"""The examples in docs/guides/python-api.md run in an empty project and pass strict mypy, also in an installation."""

import re
import shlex
import shutil
import subprocess
from importlib.metadata import version

import pytest

from tests.api.projects import CHECKOUT, COLLIDING_LAYOUTS, Project, assert_nothing_left, write_colliding_project
from tests.architecture.source import paths
from tests.installations import EXTRAS, Installation, install_wheel
from tests.programs import needs

pytestmark = pytest.mark.processes

PAGE = (CHECKOUT / "docs/guides/python-api.md").read_text(encoding="utf-8")
RELEASED_PAGE = (CHECKOUT / "tests/released/8989f0a1/python-api.md").read_text(encoding="utf-8")
(SETUP,) = re.findall(r"^```sh\nfaultline (.*)\n```", PAGE, re.M)
ANYIO_TEST = """
    import anyio, faultline, pytest

    @pytest.mark.anyio
    @pytest.mark.faultline(nodes=1, scope="module")
    async def test_cancelled_block_is_healed(lab):
        with anyio.CancelScope() as scope:
            async with lab.fault("pause n1"):
                scope.cancel()
                await anyio.sleep_forever()
        with pytest.raises(faultline.CommandRejected):
            await lab.run("resume n1")

    @pytest.mark.anyio
    async def test_cancelled_lab_stops(make_lab):
        with anyio.CancelScope() as scope:
            async with make_lab(nodes=1) as lab:
                scope.cancel()
                await anyio.sleep_forever()
        assert [event async for event in lab.events()]
"""


def write_examples(project, page=PAGE):
    """Write the page's examples, each of which begins with a comment that names its file. Return the names."""
    examples = re.findall(r"^```python\n(# (\w+\.py)\n.*?)^```", page, re.M | re.S)
    assert len(examples) == page.count("```python")
    for text, name in examples:
        project.write(name, text)
    return [name for _, name in examples]


def run_examples(project, names):
    start = "import faultline_start; faultline_start.main()"
    path = "" if project.is_installed else f"import sys; sys.path.insert(0, {str(CHECKOUT)!r}); "
    project.run("-c", path + start, *shlex.split(SETUP))
    for script in (name for name in names if not name.startswith("test_")):
        project.run("-Werror", script)
    tests = [name for name in names if name.startswith("test_")]
    assert re.search(r"= \d+ passed in ", project.run(*project.pytest_command(*tests), deadline_s=500))


def check_types(project, names):
    """Assert that mypy accepts the examples, and that it does see the API's types."""
    project.write("planted.py", "import faultline\nfaultline.Lab(nodes='5')\nfaultline.Labs\n")
    output = project.run("-m", "mypy", "--strict", "planted.py", *names, code=1, deadline_s=500)
    errors = re.findall(r"^(\S+):\d+: error: .*\[([\w-]+)\]$", output, re.M)
    assert errors == [("planted.py", "arg-type"), ("planted.py", "attr-defined")], output


@pytest.mark.exhaustive
@pytest.mark.timeout(1_200)
@needs("etcd", "postgres")
def test_examples_run_against_the_wheel(shared_path, tmp_path, runtime):
    project = Project(tmp_path / "project", install_wheel(shared_path, *EXTRAS).python)
    tools = tmp_path / "tools"  # other tests share the installation
    pins = [f"{name}=={version(name)}" for name in ("pytest", "pytest-asyncio")]
    Installation(tmp_path).pip("install", "--no-compile", "--target", tools, *pins)
    project.environ["PYTHONPATH"] = str(tools)
    run_examples(project, write_examples(project))
    assert_nothing_left(runtime)


@pytest.mark.slow
@pytest.mark.timeout(600)
@needs("etcd", "postgres")
def test_examples_run_against_the_checkout(project, runtime):
    run_examples(project, write_examples(project))
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_examples_pass_mypy_against_the_checkout(project):
    check_types(project, write_examples(project))


@pytest.mark.slow
@pytest.mark.timeout(1_500)
@pytest.mark.parametrize("source", ["wheel", "git"])
@needs("etcd", "postgres", "git")
def test_examples_run_and_pass_mypy_in_an_installation(source, tmp_path, runtime):
    """This test needs a package index."""
    repository = tmp_path / "repository"
    for path in paths():
        (repository / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(CHECKOUT / path, repository / path)
    installation = Installation(tmp_path)
    if source == "wheel":
        installation.pip("wheel", "--no-deps", repository)
        (wheel,) = tmp_path.glob("*.whl")
        url = wheel.as_uri()
    else:
        identity = ("-c", "user.name=test", "-c", "user.email=test@example.com")
        for arguments in (("init",), ("add", "."), (*identity, "commit", "-m", "Copy the checkout")):
            subprocess.run(["git", *arguments], cwd=repository, check=True, capture_output=True)
        url = f"git+{repository.as_uri()}"
    tools = ("pytest", "pytest-asyncio", "mypy", "anyio", "trio")
    installation.pip("install", "--no-compile", f"faultline[incidents,postgres] @ {url}", *tools)
    shutil.rmtree(repository)
    for name, page in (("released", RELEASED_PAGE), ("current", PAGE)):
        project = Project(tmp_path / name, installation.python)
        assert project.run("-c", "import faultline; print(faultline.__file__)").startswith(str(tmp_path / "venv"))
        names = write_examples(project, page)
        run_examples(project, names)
        check_types(project, names)
    for layout in COLLIDING_LAYOUTS:
        colliding = Project(tmp_path / layout, installation.python)
        write_colliding_project(colliding, layout)
        colliding.run(*colliding.pytest_command())
    project.write("pack.py", "from scenarios.kit.ledger import Ledger\nprint(Ledger.__name__)")
    project.run("pack.py")
    project.run("-m", "mypy", "--strict", "pack.py", deadline_s=500)
    project.write("test_anyio.py", ANYIO_TEST)
    assert " 4 passed" in project.run(*project.pytest_command("-pno:asyncio", "test_anyio.py"))
    project.write("test_fails.py", "import pytest\n@pytest.mark.asyncio\nasync def test_it(lab):\n    assert False")
    assert f"  {installation.script} replay " in project.run(*project.pytest_command("test_fails.py"), code=1)
    assert_nothing_left(runtime)
