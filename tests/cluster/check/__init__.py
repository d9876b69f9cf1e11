"""Tests of the checkers, on valid and invalid histories."""
