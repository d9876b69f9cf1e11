"""Runs many setups: `sweep` finds failures, `shrink` minimizes them, and `experiments` finds their causes."""
