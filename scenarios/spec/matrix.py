"""The `[matrix]` table of an incident spec: two settings whose values `faultline matrix` runs in every combination.

For example:

    [matrix]
    rows = "write_level"
    columns = "read_level"
    caption = "What the table shows."
    metrics = ["saved"]
    starred = { ONE = ["ALL"] }
    footnote = "every read reaches every replica"
"""

from collections.abc import Iterator, Mapping

import msgspec

from cluster.commands.words import did_you_mean
from scenarios.spec.parts import SpecTable


class MatrixSpec(SpecTable, frozen=True):
    """The layout of the result table.

    Attributes:
        rows: The setting whose values label the rows.
        columns: The setting whose values label the columns.
        caption: The text above the table.
        metrics: The run metrics to show in each cell.
        starred: The cells to mark with a star. `{ ONE = ["ALL"] }` marks the cell in row ONE and column ALL.
        footnote: The explanation of the star.
    """

    rows: str
    columns: str
    caption: str = ""
    metrics: tuple[str, ...] = ()
    starred: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    footnote: str = ""


def matrix_errors(matrix: MatrixSpec, allowed_values: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Yield validation errors. `allowed_values` maps each setting to its values."""
    if not {matrix.rows, matrix.columns} <= allowed_values.keys() or matrix.rows == matrix.columns:
        yield (
            "matrix: `rows` and `columns` must name two different settings in this spec, "
            f"not {matrix.rows!r} and {matrix.columns!r}; valid values: {', '.join(allowed_values)}"
        )
        return
    named = [(matrix.rows, row) for row in matrix.starred]
    named += [(matrix.columns, column) for columns in matrix.starred.values() for column in columns]
    for setting, value in named:
        if value not in allowed_values[setting]:
            yield f"matrix.starred: {value!r} is not a value of {setting}{did_you_mean(value, allowed_values[setting])}"
