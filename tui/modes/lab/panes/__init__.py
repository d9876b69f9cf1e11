"""The lab's panes, as pure functions: `rows(view, ui, width, height) -> list[Row]`."""
