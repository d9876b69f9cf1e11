"""Golden screens: text snapshots of the dashboard at several terminal sizes.

`drill.flt` is a recording of a real five-node cluster, created with:

    faultline live --headless -n 5 --for 10s --rate 30 --record drill.flt --script drill.txt

`phi.flt` is a later recording, which has the heartbeat data for the φ chart:

    faultline live --headless -n 3 --for 14s --rate 5 --record phi.flt --script phi.txt

To regenerate the screens, run `python -m tests.tui.golden` in a checkout with the development packages. Review
`git diff tests/tui/golden` before committing, because the files define the expected output.

Invariants:
    Screens depend only on recorded data and its timestamps, never on the wall clock or the host.
"""
