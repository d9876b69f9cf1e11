"""Audits, which count how often the product is wrong about generated cases whose truth is known by another route."""
