"""Gives checks, violations and servers the names that people see, and describes a sequence picture."""
