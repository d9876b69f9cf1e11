"""The regular expressions that Python warns about."""

import pytest

from cluster.core.errors import UsageError
from cluster.text.patterns import compile_pattern
from cluster.user_systems.servers.matching import search


@pytest.mark.parametrize(
    ("pattern", "text"),
    [("saved|[[]error]", "[error]"), ("[[(]x[])]", "(x]"), ("[a||b]", "|"), ("[+--]", "-"), (r"\[:ok:]", "[:ok:]")],
)
def test_pattern_that_means_what_it_says_is_accepted_without_a_warning(pattern, text, recwarn):
    assert compile_pattern(pattern).fullmatch(text)
    assert search(f"(?:{pattern})$", f"{text}\r\n")
    assert not recwarn


@pytest.mark.filterwarnings("ignore::FutureWarning")  # only the product may turn it into an error
@pytest.mark.parametrize("pattern", ["[[:digit:]]", "[[:alnum:]_]+", "[[=e=]]", "[[a-f][0-9]]", "[a-z&&[^x]]"])
def test_syntax_of_other_engines_is_rejected(pattern):
    with pytest.raises(UsageError, match="Python has no POSIX classes or nested sets"):
        compile_pattern(pattern)
