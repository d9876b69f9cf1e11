"""Checks each clause of a conclusion, as the user reads it, against the raw records of the run.

Any words that no check covers, apart from those that join clauses, count as an error, so that new wording cannot escape
the audit.
"""

import re

from tests.audits.why.clauses import elections, faults, outages, settings, silences  # noqa: F401 - register checks
from tests.audits.why.clauses.registry import CHECKS, FAULT, list_numbers
from tests.audits.why.records import Records

# The checker's own words, which open the answer about a violation.
_QUOTED_CHECK = re.compile(r"The check '.*?' failed: .*?\.(?: |$)(?!\d)")
# These say that one clause caused another. Reruns judge that, by the faults that the clauses name.
_CONNECTIVES = re.compile(
    r"\b(that was because|the outage began because|it only came sooner because|after an outage in which|before that"
    r"|the (previous leader|first leader in that time) was lost because|because of|because|and|but|so|then|also"
    r"|since|after|now)\b",
    re.IGNORECASE,
)


def find_false_clauses(run, answer):
    """Return a line for each clause of the answer's conclusion that the records contradict, or that has no check."""
    records = Records(run, answer)
    text = _QUOTED_CHECK.sub("", answer.conclusion)
    errors = []
    unchecked = list(text)
    for pattern, is_true in CHECKS:
        for match in pattern.finditer(text):
            unchecked[match.start() : match.end()] = "|" * len(match[0])
            if not is_true(records, *match.groups()):
                errors.append(f"false clause: {match[0]}")
    rest = _CONNECTIVES.sub("|", "".join(unchecked))
    errors += [f"unchecked words: {words.strip()}" for words in re.findall(r"\w[^|.,:;]*", rest)]
    cited = {number for match in re.finditer(FAULT, text) for number in list_numbers(match[1])}
    return errors + [f"`faults` has #{number}, but the words do not" for number in sorted({*answer.faults} - cited)]
