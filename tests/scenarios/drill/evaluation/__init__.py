"""Evaluates the scoring rules by playing drills with fixed strategies, offline or against real processes."""
