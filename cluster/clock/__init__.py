"""The clocks that all processes of a lab share: machine time (`monotonic`) and freezable lab time (`lab_clock`)."""
