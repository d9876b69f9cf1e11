"""Judges by what everybody had before him at the end, and by what was saved: texts that differ though all have left and all was delivered;
words that were written, that nobody took back, and that the saved text does not have; and words in it that somebody had deleted.

It was a trial only if the lines were slow before anybody typed, all typed what they were to type, and words came to editors whose own were
under way.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from scenarios.records import Evidence, Judgement, Line, Params, Records

AT_ONCE = 20  # words, at the least
SERVER = "the server"
AROUND = 12  # characters on either side of where two texts part


def judge(records: Records, params: Params) -> Judgement:
    edits = params.toggles["edits"]
    by_server = params.toggles["topology"] == "server"
    editors = ("alice", "bob", "carol") if edits == "one_word" else ("alice", "bob")
    workload = records.truth()["workload"]
    docs = records.ledger("docs")
    histories = {name: records.history(name) for name in editors}
    typed = {name: [line for line in lines if line["f"] == "type"] for name, lines in histories.items()}
    heard = {name: records.trace(name, "text.heard") for name in editors}
    begun = [line["time"] for lines in typed.values() for line in lines]
    slow = [line["mono_ns"] for line in records.faults() if (line["do"], line["phase"]) == ("slow", "landed")]
    at_once = sum(line["keys"] for lines in heard.values() for line in lines if line["pending"])
    coverage = {
        "latency was injected before the first edit": bool(begun) and min(slow, default=min(begun)) < min(begun),
        "every editor typed its whole workload": bool(begun) and _typed(typed) >= _wanted(workload, editors, edits),
        "the server logged each operation and save once": _once_each(docs),
    }
    if edits == "one_word":
        coverage["alice, bob and carol edited concurrently"] = _typed_before_hearing(typed, heard)
        if not by_server:
            coverage["alice received bob's edit before carol's"] = [
                line["by"] for line in heard["alice"] if line["keys"]
            ] == [
                "bob",
                "carol",
            ]
    else:
        coverage[f"at least {AT_ONCE} remote words arrived while local edits were pending"] = at_once >= AT_ONCE
    shown = {
        name: line
        for name, lines in histories.items()
        for line in lines
        if (line["f"], line["type"]) == ("save", "invoke")
    }
    if settled := [line for line in docs if line["kind"] == "settled"]:
        shown[SERVER] = settled[0]
    saves = [line for line in docs if line["kind"] in ("saved", "refused")]
    finished = {
        "every editor saved its copy and exited": records.all_done() and len(shown) == len(editors) + by_server,
        "every edit was acknowledged, unless its editor was killed": all(
            _answered(lines) or records.deaths(name, killed=True) for name, lines in typed.items()
        ),
        "the server logged every save": {line["by"] for line in saves} == {*editors},
    }
    violations: tuple[Evidence, ...] = ()
    if all(finished.values()):
        violations = (*_diverged_texts(shown), *_wrong_words(workload, typed, saves[-1]))
    unseen = [line["value"]["unseen_ms"] for lines in typed.values() for line in lines if line["type"] == "ok"]
    metrics: dict[str, int | float] = {
        "texts": len({_text(line) for line in shown.values()}),
        "wrong_words": sum(found.rule != "diverged" for found in violations),
        "words_at_once": at_once,
        "typing_latency_ms": max(unseen, default=0),
    }
    return Judgement(violations, coverage, metrics, finished=finished)


def _wanted(workload: list[dict[str, str]], editors: tuple[str, ...], edits: str) -> set[tuple[str, str, str]]:
    """Of the workload, what this kind of edits makes of it."""
    if edits == "one_word":
        first = {
            (name, "insert", next((item["word"] for item in workload if item["by"] == name), ""))
            for name in ("alice", "carol")
        }
        return first | {("bob", "delete", next((item["word"] for item in workload if item["by"] == "draft"), ""))}
    every = {(item["by"], item["do"], item["word"]) for item in workload if item["by"] in editors}
    return {one for one in every if edits == "both_ends" or one[1] == "insert"}


def _typed(typed: Mapping[str, list[Line]]) -> set[tuple[str, str, str]]:
    return {
        (name, line["value"]["do"], line["value"]["word"])
        for name, lines in typed.items()
        for line in lines
        if line["type"] == "invoke"
    }


def _once_each(docs: list[Line]) -> bool:
    told = Counter((line["kind"], line.get("by"), line.get("number")) for line in docs)
    return set(told.values()) == {1}


def _answered(typed: list[Line]) -> bool:
    kinds = Counter(line["type"] for line in typed)
    return kinds["invoke"] == kinds["ok"] + kinds["fail"]


def _typed_before_hearing(typed: Mapping[str, list[Line]], heard: Mapping[str, list[Line]]) -> bool:
    return all(typed[name] and heard[name] and typed[name][0]["time"] < heard[name][0]["mono_ns"] for name in typed)


def _text(line: Line) -> str:
    found = line["value"]["text"] if "value" in line.data else line["text"]
    return str(found)


def _diverged_texts(shown: Mapping[str, Line]) -> Iterator[Evidence]:
    """One for each text beyond the first."""
    known: dict[str, str] = {}
    for name, line in reversed([*shown.items()]):  # the server's first: it is what the others are measured by
        text = _text(line)
        if text not in known and known:
            other, whose = next(iter(known.items()))
            at = next(
                (i for i, (one, two) in enumerate(zip(text, other, strict=False)) if one != two),
                min(len(text), len(other)),
            )
            around = slice(max(0, at - AROUND), at + AROUND)
            where = (line.where, shown[whose].where)
            yield Evidence(
                "diverged",
                where,
                f"at character {at}, {name} has {text[around]!r} but {whose} has {other[around]!r}",
                subjects=(name,),
            )
        known.setdefault(text, name)


def _wrong_words(workload: list[dict[str, str]], typed: Mapping[str, list[Line]], saved: Line) -> Iterator[Evidence]:
    """By the last save: every word as often as it was written and not deleted, which is once, if nobody at a keyboard wrote it again."""
    there = Counter(saved["text"].split())
    written = Counter(item["word"] for item in workload if item["by"] == "draft")
    deleted = Counter[str]()
    where: dict[str, str] = {}
    for lines in typed.values():
        for line in (line for line in lines if line["type"] == "ok"):
            word = line["value"]["word"]
            where[word] = line.where
            (written if line["value"]["do"] == "insert" else deleted)[word] += 1
    for word, count in written.items():
        wanted = count - deleted[word]
        at = (saved.where, *([where[word]] if word in where else []))
        if there[word] < wanted:
            yield Evidence(
                "lost_word",
                at,
                f"{word!r} was never deleted but is missing from the copy saved by {saved['by']}",
                subjects=(saved["by"],),
            )
        elif there[word] > wanted:
            rule = "undeleted_word" if deleted[word] else "word_twice"
            yield Evidence(
                rule,
                at,
                f"{word!r} appears {_times(there[word])} in the copy saved by {saved['by']}, expected {_times(wanted)}",
                subjects=(saved["by"],),
            )


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"
