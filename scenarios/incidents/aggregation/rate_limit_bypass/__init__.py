"""Incident 17: five gateways each enforce a rate limit locally, so a user gets five times the limit."""
