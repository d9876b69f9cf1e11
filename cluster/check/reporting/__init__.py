"""The results of checking a history, as text for people and as JSON."""
