"""The built-in incidents, in `FAMILY/NAME/`. Their specs name modules relative to this package, or to `scenarios`."""
