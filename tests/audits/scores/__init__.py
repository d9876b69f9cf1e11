"""The audit of drill scores: actions with known labels, on real servers under a running application."""
