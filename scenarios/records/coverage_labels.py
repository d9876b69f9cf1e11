"""Translates between the displayed and the stored names of an oracle's conditions, using `coverage_labels.toml`.

An oracle reports conditions, such as "the network was partitioned", that a run must meet to pass. Each condition has
two names. Its label is the text that the oracle reports and users see. Its key is the name that is stored in the
verdict's JSON. Keys never change, so that scripts keep working when a label is reworded.
"""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
lazy import tomllib  # incident processes import this package, and read no TOML


@cache
def load_labels() -> dict[str, dict[str, str]]:
    """Return the displayed label of each stored key, by incident slug."""
    return tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))


def labels_to_keys(slug: str, conditions: Mapping[str, bool]) -> dict[str, bool]:
    """Replace an oracle's labels by the keys that are stored."""
    keys = {label: key for key, label in load_labels().get(slug, {}).items()}
    return {keys.get(label, label): met for label, met in conditions.items()}


def keys_to_labels(slug: str, coverage: Mapping[str, bool]) -> dict[str, bool]:
    """Replace stored keys by the labels that people read."""
    labels = load_labels().get(slug, {})
    return {labels.get(key, key): met for key, met in coverage.items()}
