"""Presents a talk: `faultline demo --talk`. `cluster.talks` runs the steps and defines the terms."""
