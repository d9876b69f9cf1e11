"""The colour and the wording of a Raft log entry, which all pictures of logs and terms share."""

TERM_STYLE_COUNT = 6
NOT_REPORTED = -1  # in place of the commit index or the last index of a user-supplied node


def term_style(term: int) -> str:
    """Return the name of the style that colours a Raft term."""
    return f"term.{term % TERM_STYLE_COUNT}"


def term_mark(term: int, *, ascii: bool = False) -> str:
    """Return the one character that marks a new leader on a time bar. The last digit of 24 would read as term 4."""
    if term < 10:
        return str(term)
    return "*" if ascii else "★"


def word_entry(term: int, content: str) -> tuple[str, str, str]:
    """Return the wordings of an entry, longest first. `term` is 0 and `content` is "" if unknown."""
    name = str(term or "?")
    if not content:
        return f"term {name}", f"t{name}", name
    # The padding gives entries of different lengths the same wording.
    return f"term {name}  {content:<6}", f"t{name} {content}", f"{name}:{content}"
