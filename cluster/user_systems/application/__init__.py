"""The rules for testing an *application*: a server file with drivers or checks. This package does no I/O.

Real time and simulation both report facts here, and carry out the decisions. This is the life of a run:

1. The servers start, and the checks run once. These requests are set-up, and do not count.
2. The drivers start, and the *work* begins. `requests` follows each connection, and `work` counts the results.
3. Faults come and go, and `faults` remembers when. An *aimed* fault waits in `aims`, until a request matches its
   pattern (see `patterns`).
4. If a program exits, `exits` decides whether it has failed, has finished, or starts again.
5. All faults are healed, and `ending` takes the last steps. In `observation`, the drivers keep running until the
   application works as before, or the time to recover has passed:
   - `recovery` decides whether the requests in `stalls` succeed again.
   - `changes` compares the `activity` of each program and each kind of request with its `habits`. A difference that
     lasts is compared with a control run, and with the server file's `declarations`.
6. The drivers are stopped, and the checks run for the last time. `restarts` then tests any worker that stayed silent.
7. If no check has failed, `evidence` decides whether the run has tested enough.

A *kind* of request is one shape (see `cluster.user_systems.decoding`), from the programs of one `[server.NAME]` table
to those of another. A kind is *stalled* if it has succeeded, but not since the last fault ended.

For example, an API keeps a single connection to Redis, and never opens another:

    0 s   The driver's `POST /orders/?` returns 201, 30 times. That is enough work.
    3 s   Redis crashes for 200 ms. From now on, each order returns 500, so its kind is stalled.
   10 s   The run would end. The check that every confirmed order is stored would pass, but `ending` keeps waiting.
   93 s   In real time, the orders have now failed throughout the wait, so the `recovery` check fails.
"""
