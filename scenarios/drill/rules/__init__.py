"""The versions of the scoring rules. A drill is always scored by the version that its log names."""
