"""The command `faultline app`, and the terminal report, the JSON document and the pages of its table."""
