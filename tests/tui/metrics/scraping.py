"""Scrapes and validates metrics as Prometheus does."""

import http.client
import subprocess
from collections.abc import Iterable
from contextlib import closing

from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from tui.metrics.series import Sample
from tui.metrics.server import ADDRESS, SourceCollector

Series = dict[tuple[str, ...], float]  # by the metric's name, followed by its label values in the order of their names


def request(port: int, path: str = "/metrics", **headers: str) -> tuple[int, str]:
    with closing(http.client.HTTPConnection(ADDRESS, port, timeout=60)) as connection:
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def render(samples: Iterable[Sample]) -> str:
    found = tuple(samples)
    collector = SourceCollector()
    collector.set_source(lambda: found)
    return generate_latest(collector).decode()


def parse(text: str) -> Series:
    return {
        (sample.name, *(value for _, value in sorted(sample.labels.items()))): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }


def promtool_problems(text: str) -> str:
    """Return what `promtool check metrics` objects to, or "" if it accepts the text."""
    result = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
    return result.stderr or "failed" if result.returncode else ""


def decreased_counters(before: Series, after: Series) -> list[tuple[str, ...]]:
    """Return the counters that fell or disappeared between two scrapes."""
    return [key for key, value in before.items() if key[0].endswith("_total") and after.get(key, -1) < value]
