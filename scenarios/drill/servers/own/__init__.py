"""A server drill on a team's own application, whose drivers are the customers.

1. `server_file` refuses a file that is unsuitable, and adds what the trainee needs to it.
2. `preparation` starts the application once, and measures its `baseline` from the `calls` that the proxies decode.
3. Without a causes file, `generator` fills the templates in `causes/` from that baseline. `preparation` tries the
   drawn cause at once, and draws another if it does not page.
4. The drill itself starts on new servers. `traffic` turns the calls into requests, alerts and log lines.
   `queue_meter` samples the depth of the baseline's `queues`, and `deployments` gives the programs releases.
5. At the end, `checks` runs the application's own checks. What they find is not held against the trainee, and
   neither is a failure that also occurs in the fault-free `servers.control`.

A *route* leads from the programs of one `[server.NAME]` table to those of another. A *call* is a request on any route,
and a *kind* is the calls of one shape on one route. The *customer path* is every route that a driver's request can
reach. The programs outside it do *background work*.
"""
