"""Presents a talk: `faultline demo --talk`. `scenarios.talks` runs the steps and defines the terms."""
