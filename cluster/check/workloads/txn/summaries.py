"""The one-line summary of each transaction anomaly or warning that is not a cycle, as a template for its details."""

TRANSACTION_TEMPLATES = {
    "never-written": "a read of key {key} returned {element}, which no transaction wrote",
    "incompatible-order": "two reads of key {key} have different elements at index {index}: {elements}",
    "reordered-appends": "one transaction appended {missing} and then {element} to key {key}, "
    "but a read returned {element} without {missing} before it",
    "internal": "a transaction read {value} from key {key}, which contradicts its own earlier writes: {own_writes}",
    "future-read": "a transaction read {element} from key {key} before it wrote that value",
    "G1a": "aborted read: {element}{on_key} was read although its transaction failed",
    "G1b": "intermediate read: {element} was read from key {key}, but its writer later wrote {final}",
    "lost-update": "two transactions read {value} from key {key}, and both then wrote that key",
    "non-repeatable-read": "another transaction changed key {key} between two reads of one transaction: {values}",
    "fractured-read": "the reads of keys {keys} show only part of a transaction's writes",
    "OTV": "the reads of keys {keys} first show a transaction's write, and then miss one of its writes",
    "no-valid-order": "no order of these transactions explains their reads under model {model}",
    "default-value": "a read of key {key} returned {value} instead of null, so that value counts as the initial state",
    "unproven-cycle": "Elle reports {cycle} for these transactions, but the lists have forked, "
    "so the order of their appends is not known",
}
