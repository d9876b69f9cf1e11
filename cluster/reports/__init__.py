"""Builds the report of a finished run from its events. Start with `report`; `user_node_report` extends it for `own`."""
