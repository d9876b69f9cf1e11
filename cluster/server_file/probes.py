"""Parses a server's `ready`, `role` and `members` tables."""

from msgspec.structs import replace

from cluster.server_file.errors import quote
from cluster.server_file.groups import Group, parse_command
from cluster.server_file.model import MembersProbe, Probe
from cluster.server_file.tables import MembersTable, ReadyTable, RoleTable
from cluster.server_file.values import parse_choice


def parse_probe(group: Group, key: str, table: ReadyTable | RoleTable | MembersTable) -> Probe:
    if [table.tcp, table.http, table.command].count(None) != 2:
        raise group.error(key, "a probe needs exactly one of the keys `tcp`, `http` and `command`")
    if table.command is not None:
        if table.send is not None or table.post is not None:
            raise group.error(key, "`send` and `post` do not apply to a command")
        probe = Probe(command=parse_command(group, f"{key}.command", table.command))
    elif table.tcp is not None:
        if table.post is not None:
            raise group.error(f"{key}.post", "does not apply to this kind of probe; use send")
        probe = Probe(url=f"tcp://{table.tcp.strip().removeprefix('tcp://')}", payload=table.send)
    else:
        url = (table.http or "").strip()
        if not url.startswith("http://"):
            raise group.error(f"{key}.http", f"expected a URL that starts with http://, got {quote(url)}")
        if table.send is not None:
            raise group.error(f"{key}.send", "does not apply to this kind of probe; use post")
        probe = Probe(url=url, payload=table.post)
    if isinstance(table, ReadyTable):
        return replace(probe, expect=table.expect)
    if isinstance(table, RoleTable):
        return replace(probe, leader=table.leader, follower=table.follower, term=table.term, shard=table.shard)
    return probe


def parse_members(group: Group, table: MembersTable) -> MembersProbe:
    request = parse_probe(group, "members", table)
    if not table.peer:
        raise group.error(
            "members.peer", "this key is required; expected a regular expression that captures a peer's name or port"
        )
    states = ("unknown", "alive", "suspect", "failed")
    missing = parse_choice(table.missing, states, group.path, f"server.{group.name}.members.missing")
    if not (table.suspect or table.failed or missing in ("suspect", "failed")):
        raise group.error("members", 'no peer could ever be suspected; set `suspect`, `failed` or missing = "failed"')
    return MembersProbe(
        url=request.url,
        command=request.command,
        payload=request.payload,
        peer=table.peer,
        alive=table.alive,
        suspect=table.suspect,
        failed=table.failed,
        level=table.level,
        missing="" if missing == "unknown" else missing,
        end=table.end,
        id=str(table.id),
    )
