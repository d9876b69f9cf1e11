"""The list of checks, and the patterns and parsers that they share."""

import re

from cluster.core.types import MS, SECOND

DURATION = r"(\d+ ms|\d+\.\d s)"
NODES = r"(n\d(?:(?:, | and )n\d)*)"
FAULT = r"\(faults? (#\d+(?:(?:, | and )#\d+)*)\)"
CHECKS = []


def checks(pattern):
    """Register a function that receives the records and the groups of a match, and returns whether the clause holds."""

    def register(function):
        CHECKS.append((re.compile(pattern, re.IGNORECASE), function))
        return function

    return register


def list_names(text):
    return re.findall(r"n\d", text)


def list_numbers(text):
    return [int(number) for number in re.findall(r"\d+", text)]


def is_any(duration, true_durations_us):
    """Check whether a printed duration is one of the true ones, to its last digit."""
    number, unit = duration.split()
    unit_us, precision_us = (MS, MS) if unit == "ms" else (SECOND, 50 * MS)  # rounded to tenths
    return any(abs(float(number) * unit_us - true_us) <= precision_us for true_us in true_durations_us)
