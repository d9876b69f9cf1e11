"""The examples in docs/python-api.md run in an empty project and pass strict mypy."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess

import pytest

from tests.api.projects import CHECKOUT, Project, assert_nothing_left
from tests.architecture.source import paths
from tests.e2e.test_lowest_versions import Installation

pytestmark = pytest.mark.processes

PAGE = (CHECKOUT / "docs" / "python-api.md").read_text(encoding="utf-8")
# Each example begins with a comment that names its file.
EXAMPLES = {
    re.match(r"# (\w+\.py)\n", text)[1]: text for text in re.findall(r"^```python\n(.*?)^```", PAGE, re.M | re.S)
}
(SETUP,) = re.findall(r"^```sh\nfaultline (.*)\n```", PAGE, re.M)
HAS_ETCD = shutil.which("etcd") is not None


def write_examples(project):
    for name, text in EXAMPLES.items():
        project.write(name, text)


def run_examples(project):
    project.run("-P", "-m", "tui", *shlex.split(SETUP))
    for script in (name for name in EXAMPLES if not name.startswith("test_")):
        project.run("-Werror", script)
    tests = [name for name in EXAMPLES if name.startswith("test_") and (HAS_ETCD or name != "test_etcd.py")]
    assert f" {len(tests)} passed in " in project.run(*project.pytest_command(*tests), deadline_s=500)


def check_types(project):
    """Assert that mypy accepts the examples, and that it does see the API's types."""
    project.write("planted.py", "import faultline\nfaultline.Lab(nodes='5')\nfaultline.Labs\n")
    output = project.run("-m", "mypy", "--strict", "planted.py", *EXAMPLES, code=1, deadline_s=500)
    errors = re.findall(r"^(\S+):\d+: error: .*\[([\w-]+)\]$", output, re.M)
    assert errors == [("planted.py", "arg-type"), ("planted.py", "attr-defined")], output


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_examples_run_against_the_checkout(project, runtime):
    write_examples(project)
    run_examples(project)
    assert_nothing_left(runtime)


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_examples_pass_mypy_against_the_checkout(project):
    write_examples(project)
    check_types(project)


@pytest.mark.slow
@pytest.mark.timeout(1_500)
@pytest.mark.parametrize("source", ["wheel", "git"])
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
    tools = ("pytest", "pytest-asyncio", "mypy")
    installation.pip("install", "--no-compile", f"faultline[incidents] @ {url}", *tools)
    shutil.rmtree(repository)
    project = Project(tmp_path / "project", installation.python)
    assert project.run("-c", "import faultline; print(faultline.__file__)").startswith(str(tmp_path / "venv"))
    write_examples(project)
    run_examples(project)
    check_types(project)
    project.write("test_fails.py", "import pytest\n@pytest.mark.asyncio\nasync def test_it(lab):\n    assert False")
    assert f"  {installation.script} replay " in project.run(*project.pytest_command("test_fails.py"), code=1)
    assert_nothing_left(runtime)
