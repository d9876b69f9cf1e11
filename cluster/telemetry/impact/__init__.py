"""The *impact* of the faults: what the clients experienced, and which faults were in place at the time.

About twice a second, `meter` compares the requests of the last interval with those of the periods without faults.
It takes the outages and the slow periods from the `ServiceReport`, so an interval *waits* until a report covers it.
`builder` adds any *harm* (an outage, failed requests or slow responses) to the faults of that interval. Harm with one
such fault is that fault's *alone*. Otherwise it is *shared*, and is never divided: only a rerun could tell which of the
faults were needed.

An *episode* is the harm during one set of faults, or one outage during which faults begin and end.

`run_story` has the other half of what followed a fault: the elections and the suspicions. `suspected` records who
was suspected when, for the same time axis.
"""
