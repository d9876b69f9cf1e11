"""Incident 18: an oversized token bucket fills during an idle minute and admits a burst that overloads a service."""
