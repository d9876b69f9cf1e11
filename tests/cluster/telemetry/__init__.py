"""Tests of views and reports, on literal events."""
