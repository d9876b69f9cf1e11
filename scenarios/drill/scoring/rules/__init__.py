"""The scoring rules: each module computes the deductions from one part of the score, and `scorer` totals them."""
