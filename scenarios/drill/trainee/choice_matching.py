"""Finds the root cause that a trainee picks from a multiple-choice list with the drill command `diagnose ARGUMENT`.

The command can also come from a script that was written for an earlier version of faultline. A script may therefore use
the ids and texts of the root causes that earlier versions offered (`former_choices`).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.drill.engine.choices import Choice


def select_choice(
    argument: str, choices: Sequence[Choice], former_choices: Sequence[Choice], *, scripted: bool
) -> Choice:
    """Select a root cause by its letter in the list, its id, or a phrase that only one root cause contains.

    Set `scripted` if the command comes from a script. Raise `UsageError` unless exactly one root cause matches.
    """
    phrase = " ".join(argument.strip("\"'“”").lower().split())
    if len(phrase) == 1:
        letters = dict(zip("abcdefgh", choices, strict=False))
        if phrase not in letters:
            raise UsageError(f"diagnose: unknown option {phrase.upper()} (choose from A to {max(letters).upper()})")
        return letters[phrase]
    by_text = _match_text(phrase, choices)
    by_former_text = [
        choice for choice in choices if phrase and any(phrase in text.lower() for text in choice.former_texts)
    ]
    # A typed phrase is matched against the current wordings first. A script may predate a rewording, so its phrase is
    # matched against the former wordings first.
    searches = [_match_id(phrase, choices), by_text or by_former_text]
    if scripted:
        searches = [
            _match_id(phrase, choices),
            _match_id(phrase, former_choices),
            *_match_former_texts(phrase, former_choices),
            *_match_former_texts(phrase, choices),
            by_text or _match_text(phrase, former_choices),
        ]
    for matches in searches:
        if len(matches) == 1:
            return matches[0]
    count = len(by_text or by_former_text)
    found = f"matches {count} root causes" if count else "matches no root cause"
    if scripted and not count:  # the console shows no ids, and an id could hint at the answer
        found += did_you_mean(phrase, [choice.id for choice in choices])
    options = "; ".join(choice.text for choice in choices)
    raise UsageError(f"diagnose: {argument!r} {found} (choose from: {options})")


def _match_id(phrase: str, choices: Sequence[Choice]) -> list[Choice]:
    return [choice for choice in choices if phrase in (choice.id, *choice.former_ids)]


def _match_text(phrase: str, choices: Sequence[Choice]) -> list[Choice]:
    return [choice for choice in choices if phrase and phrase in choice.text.lower()]


def _match_former_texts(phrase: str, choices: Sequence[Choice]) -> Iterator[list[Choice]]:
    """Search each earlier version of the root causes' texts for `phrase`, oldest first, and yield its matches."""
    # Search the versions separately: a script's phrase is unique only in the version that it was written for.
    for generation in range(max((len(choice.former_texts) for choice in choices), default=0)):
        # A choice with no former wording for this version is matched by its current text.
        wordings = [(*choice.former_texts[generation:], choice.text)[0] for choice in choices]
        yield [choice for choice, text in zip(choices, wordings, strict=True) if phrase and phrase in text.lower()]
