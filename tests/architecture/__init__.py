"""Tests that enforce the project's structural rules. Each check is also run on a planted violation."""
