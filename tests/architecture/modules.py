"""Lists every module with its summary: `python -m tests.architecture.modules [KEYWORD...]`."""

import re
import sys
from collections.abc import Iterable, Iterator

from tests.architecture.source import PRODUCT, sources

# The first paragraph of the module docstring. Parsing every file instead would take seconds.
_SUMMARY = re.compile(r'"""(.*?)(?:\n\n|""")', re.DOTALL)


def search_summaries(modules: Iterable[tuple[str, str]], words: Iterable[str] = ()) -> Iterator[str]:
    """Yield `path: summary` for each (path, text) pair, if that line contains all `words`, ignoring case."""
    wanted = [word.lower() for word in words]
    for path, text in modules:
        summary = _SUMMARY.match(text)
        line = f"{path}: {' '.join(summary[1].split()) if summary else ''}"
        if all(word in line.lower() for word in wanted):
            yield line


if __name__ == "__main__":
    product = ((source.path, source.text) for source in sources(*PRODUCT))
    sys.stdout.writelines(f"{line}\n" for line in search_summaries(product, sys.argv[1:]))
