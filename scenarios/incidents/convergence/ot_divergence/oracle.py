"""Oracle: compare the editors' final texts with each other, and the saved text with the typed words.

The oracle reads the editors' histories (keystrokes and saves) and the document server's ledger. An editor writes a
trace event named "text.heard" for each remote edit that it receives. The event's `keys` field counts the keystrokes in
that edit. Its `pending` field is nonzero if the editor had unacknowledged local edits at the time.

Violations: the texts differ after all operations were delivered, or the saved text lacks a word that was never deleted,
or contains a deleted or duplicated word.

Coverage (required for a conclusive run): latency was injected before the first edit, every editor typed its workload,
and remote edits arrived while local edits were pending.
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from scenarios.records import Line, OracleResult, Records, RunParams, Violation

CONCURRENT_WORDS_MIN = 20  # minimum number of remote keystrokes that must arrive while local edits are pending
SERVER_LABEL = "the server"  # names the server's copy in violations
CONTEXT_CHARS = 12  # characters of context on each side of the first difference


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that all copies of the document converged and that the saved text has the right words."""
    edits = params.settings["edits"]
    uses_server = params.settings["topology"] == "server"
    editors = ("alice", "bob", "carol") if edits == "one_word" else ("alice", "bob")
    workload = records.generated_input()["workload"]
    server_ledger = records.ledger("docs")
    histories = {name: records.history(name) for name in editors}
    typed = {name: [line for line in lines if line["f"] == "type"] for name, lines in histories.items()}
    received = {name: records.trace(name, "text.heard") for name in editors}
    typed_ns = [line["time"] for lines in typed.values() for line in lines]
    latency_injected_ns = [
        line["mono_ns"] for line in records.fault_log() if (line["do"], line["phase"]) == ("slow", "landed")
    ]
    concurrent_words = sum(line["keys"] for lines in received.values() for line in lines if line["pending"])
    coverage = {
        "latency was injected before the first edit": bool(typed_ns)
        and min(latency_injected_ns, default=min(typed_ns)) < min(typed_ns),
        "every editor made all of its planned edits": bool(typed_ns)
        and _typed_keystrokes(typed) >= _expected_keystrokes(workload, editors, edits),
        "the server logged each operation and save once": _has_no_duplicates(server_ledger),
    }
    if edits == "one_word":
        coverage["alice, bob and carol edited concurrently"] = _typed_before_receiving(typed, received)
        if not uses_server:
            authors = [line["by"] for line in received["alice"] if line["keys"]]
            coverage["alice received bob's edit before carol's"] = authors == ["bob", "carol"]
    else:
        coverage[f"at least {CONCURRENT_WORDS_MIN} remote words arrived while local edits were pending"] = (
            concurrent_words >= CONCURRENT_WORDS_MIN
        )
    final_texts = {
        name: line
        for name, lines in histories.items()
        for line in lines
        if (line["f"], line["type"]) == ("save", "invoke")
    }
    if settled := [line for line in server_ledger if line["kind"] == "settled"]:
        final_texts[SERVER_LABEL] = settled[0]
    saves = [line for line in server_ledger if line["kind"] in ("saved", "refused")]
    finished = {
        "every editor saved its copy and exited": records.all_clients_finished()
        and len(final_texts) == len(editors) + uses_server,
        "every edit was acknowledged, unless its editor was killed": all(
            _all_have_outcomes(lines) or records.exit_times_ns(name, killed=True) for name, lines in typed.items()
        ),
        "the server logged every save": {line["by"] for line in saves} == {*editors},
    }
    violations: tuple[Violation, ...] = ()
    if all(finished.values()):
        violations = (*_find_diverged_texts(final_texts), *_find_wrong_words(workload, typed, saves[-1]))
    echo_delays_ms = [line["value"]["unseen_ms"] for lines in typed.values() for line in lines if line["type"] == "ok"]
    metrics: dict[str, int | float] = {
        "texts": len({_document_text(line) for line in final_texts.values()}),
        "wrong_words": sum(violation.rule != "diverged" for violation in violations),
        "words_at_once": concurrent_words,
        "typing_latency_ms": max(echo_delays_ms, default=0),
    }
    return OracleResult(violations, coverage, metrics, finished=finished)


def _expected_keystrokes(
    workload: list[dict[str, str]], editors: tuple[str, ...], edits_setting: str
) -> set[tuple[str, str, str]]:
    """Return the (editor, action, word) keystrokes that the `edits` setting selects from the workload."""
    if edits_setting == "one_word":
        first = {
            (name, "insert", next((item["word"] for item in workload if item["by"] == name), ""))
            for name in ("alice", "carol")
        }
        return first | {("bob", "delete", next((item["word"] for item in workload if item["by"] == "draft"), ""))}
    keystrokes = {(item["by"], item["do"], item["word"]) for item in workload if item["by"] in editors}
    return {keystroke for keystroke in keystrokes if edits_setting == "both_ends" or keystroke[1] == "insert"}


def _typed_keystrokes(typing_by_editor: Mapping[str, list[Line]]) -> set[tuple[str, str, str]]:
    return {
        (name, line["value"]["do"], line["value"]["word"])
        for name, lines in typing_by_editor.items()
        for line in lines
        if line["type"] == "invoke"
    }


def _has_no_duplicates(server_ledger: list[Line]) -> bool:
    """Return whether the server's ledger has at least one record and no duplicates."""
    counts = Counter((line["kind"], line.get("by"), line.get("number")) for line in server_ledger)
    return set(counts.values()) == {1}


def _all_have_outcomes(typing_records: list[Line]) -> bool:
    kinds = Counter(line["type"] for line in typing_records)
    return kinds["invoke"] == kinds["ok"] + kinds["fail"]


def _typed_before_receiving(
    typing_by_editor: Mapping[str, list[Line]], remote_edits_by_editor: Mapping[str, list[Line]]
) -> bool:
    """Return whether every editor made its first edit before it received a remote one."""
    return all(
        typing_by_editor[name]
        and remote_edits_by_editor[name]
        and typing_by_editor[name][0]["time"] < remote_edits_by_editor[name][0]["mono_ns"]
        for name in typing_by_editor
    )


def _document_text(line: Line) -> str:
    """Return the document text in an editor's history record or in a server's ledger record."""
    text = line["value"]["text"] if "value" in line.data else line["text"]
    return str(text)


def _find_diverged_texts(final_texts: Mapping[str, Line]) -> Iterator[Violation]:
    """Yield a violation for each final text that differs from the server's. Equal texts are reported only once."""
    owner_by_text: dict[str, str] = {}
    for name, line in reversed([*final_texts.items()]):  # the server's text comes first and is the reference
        text = _document_text(line)
        if text not in owner_by_text and owner_by_text:
            other, other_name = next(iter(owner_by_text.items()))
            offset = next(
                (i for i, (char, other_char) in enumerate(zip(text, other, strict=False)) if char != other_char),
                min(len(text), len(other)),
            )
            excerpt = slice(max(0, offset - CONTEXT_CHARS), offset + CONTEXT_CHARS)
            where = (line.where, final_texts[other_name].where)
            yield Violation(
                "diverged",
                where,
                f"at character {offset}, {name} has {text[excerpt]!r} but {other_name} has {other[excerpt]!r}",
                subjects=(name,),
            )
        owner_by_text.setdefault(text, name)


def _find_wrong_words(
    workload: list[dict[str, str]], typing_by_editor: Mapping[str, list[Line]], last_save: Line
) -> Iterator[Violation]:
    """Yield a violation for each word that occurs too often or too rarely in the last saved text.

    A word's expected count is the number of times that it was inserted minus the number of times that it was deleted.
    """
    actual = Counter(last_save["text"].split())
    inserted = Counter(item["word"] for item in workload if item["by"] == "draft")
    deleted = Counter[str]()
    where: dict[str, str] = {}
    for lines in typing_by_editor.values():
        for line in (line for line in lines if line["type"] == "ok"):
            word = line["value"]["word"]
            where[word] = line.where
            (inserted if line["value"]["do"] == "insert" else deleted)[word] += 1
    for word, count in inserted.items():
        expected = count - deleted[word]
        locations = (last_save.where, *([where[word]] if word in where else []))
        if actual[word] < expected:
            yield Violation(
                "lost_word",
                locations,
                f"{word!r} was never deleted but is missing from the copy saved by {last_save['by']}",
                subjects=(last_save["by"],),
            )
        elif actual[word] > expected:
            rule = "undeleted_word" if deleted[word] else "word_twice"
            yield Violation(
                rule,
                locations,
                f"{word!r} appears {_format_occurrences(actual[word])} in the copy saved by {last_save['by']}, "
                f"expected {_format_occurrences(expected)}",
                subjects=(last_save["by"],),
            )


def _format_occurrences(count: int) -> str:
    return "once" if count == 1 else f"{count} times"
