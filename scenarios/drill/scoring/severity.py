"""Decides which severities the policy in `trainee.overview` allows for an incident.

An incident usually states its severity. A generated outage cannot, because traffic does not show what a request or a
worker means to the customers: a dead worker may leave orders unshipped (SEV1), or only delay a report (SEV3). Its
severity is *measured*, and every level that the measurements do not rule out is right.
"""

from math import ceil

from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.server_outcome import Outage, ServerOutcome

_ALL_SHARE_MIN = 0.95  # the service objective tolerates the rest


def list_severities(stated: int | None, log: DrillLog) -> tuple[int, ...]:
    """Return the right severities, the most severe first. `stated` is None if the severity is measured."""
    if stated is not None:
        return (stated,)
    servers = log.servers
    if servers is None or not log.alerts or log.alerts[0].name == servers.alert:
        return (1, 2, 3)  # no customer's request caused the page
    earlier = [outage for outage in servers.outages if outage.began_s <= log.alerts[0].at_s]
    if not earlier:
        return (1, 2)
    outage = earlier[-1]
    slow_share = outage.slow / outage.failed
    if slow_share >= _ALL_SHARE_MIN and not servers.alert_periods:
        return (2,)
    error_share = (1 - slow_share) * _measure_failed_share(log, servers, outage)
    if error_share >= _ALL_SHARE_MIN:
        return (1,)
    return (1, 2)  # the requests that failed may have been all the writes, or all the purchases


def _measure_failed_share(log: DrillLog, servers: ServerOutcome, outage: Outage) -> float:
    """Count only the whole seconds before the trainee's first command, which may have changed the impact."""
    commands_s = [record.at_s for record in log.actions if record.can_change_servers and record.at_s > outage.began_s]
    until_s = min([outage.ended_s, *commands_s])
    seconds = slice(ceil(outage.began_s), int(until_s))
    sent = sum(servers.sent_by_second[seconds])
    return sum(servers.failed_by_second[seconds]) / max(1, sent)
