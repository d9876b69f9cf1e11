"""One module per benchmark. A module's docstring is its text in `faultline bench --help`."""
