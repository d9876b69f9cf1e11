"""Scripts for three nodes that must have the same outcomes and exit code in `live` and in `sim`."""

# name -> (exit code, lines with their outcomes). "|" separates outcomes that depend on the first election.
KNOWN_COMMANDS = {
    "needless": (
        0,
        [
            ("at 0 transfer n1", "done|needless"),
            ("at 1 transfer n1", "needless"),
            ("at 1 add n2", "needless"),
            ("at 1 restart all", "needless"),
            ("at 1 heal", "needless"),
        ],
    ),
    "rejected": (
        3,
        [
            ("at 1 restart n1", "rejected"),
            ("at 1 wipe n1", "rejected"),
            ("at 1 undo", "rejected"),
            ("at 1 crash n2", "done"),
            ("at 1.5 crash n2", "rejected"),
            ("at 1.5 wipe n2", "done"),
            ("at 1.5 heal n3", "rejected"),
        ],
    ),
    "failed": (
        3,
        [
            ("at 0 transfer n1", "done|needless"),
            ("at 1 isolate n3", "done"),
            ("at 1.5 transfer n3", "failed"),
        ],
    ),
    "no quorum": (
        3,
        [
            ("at 1 crash n2,n3", "done"),
            ("at 2 put pet zebra", "failed"),
            ("at 2 remove n3", "failed"),
        ],
    ),
    "waits for a leader": (
        0,
        [
            ("at 0 transfer n1", "done|needless"),
            ("at 1 pause n1 20s", "done"),
            ("at 1.1 remove n1", "done"),
            ("at 1.1 add n1 learner", "done"),
            ("at 1.1 expect n1 not voter within 5s", "met"),
        ],
    ),
    "repetition is a lease": (
        0,
        [
            ("at 0.5 every 200ms skew n2 +1ms for 100ms", "done"),
            ("at 1 undo", "done"),
            ("at 1.5 heal", "needless"),
        ],
    ),
    "heal cancels open repetitions": (
        0,
        [
            ("at 0.5 crash n2", "done"),
            ("at 1 every 300ms expect n2 down for 1s", "met"),
            ("at 2.5 heal", "done"),
        ],
    ),
    "window edges": (
        0,
        [
            ("at 0.5 pause n2", "done"),
            ("at 0.5 expect n2 paused for 1s", "met"),
            ("at 1.5 crash n2", "done"),
            ("at 1.5 expect n2 down for 1s", "met"),
            ("at 2.5 restart n2", "done"),
            ("at 2.5 expect n2 up within 3s", "met"),
        ],
    ),
    "put is a write": (
        1,
        [
            ("at 1 workload off", "done"),
            ("at 2 expect no writes for 2s", "missed"),
            ("at 2.5 put pet zebra", "done"),
            ("at 3.5 get pet", "done"),
        ],
    ),
}


def script_text(name):
    return "".join(f"{line}\n" for line, _ in KNOWN_COMMANDS[name][1])


def check_report(name, report, exit_code):
    expected_code, lines = KNOWN_COMMANDS[name]
    for (_, outcome), entry in zip(lines, report["script"], strict=True):
        assert entry["outcome"] in outcome.split("|"), entry
    assert exit_code == report["exit_code"] == expected_code
