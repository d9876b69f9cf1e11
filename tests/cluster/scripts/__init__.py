"""Tests of the script evaluator."""
