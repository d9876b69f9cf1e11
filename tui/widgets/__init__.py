"""Building blocks shared by all modes: row panes, drawing primitives, themes and shared panes."""
