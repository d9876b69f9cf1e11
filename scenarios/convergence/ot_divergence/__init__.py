"""Incident 23: collaborative editors diverge because they apply remote operations without transforming them."""
