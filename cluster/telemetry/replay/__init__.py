"""Divides a recording into chapters, for the progress bar of its replay."""
