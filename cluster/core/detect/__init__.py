"""Phi accrual failure detection (Hayashibara 2004). Start with `detector`; `phi` and `window` hold the arithmetic."""
