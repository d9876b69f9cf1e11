"""Incident 1: during a partition, each side elects a scheduler leader, and jobs run twice."""
