"""Executes the commands that act on single messages: hold, deliver, drop, delay, duplicate, edit and break.

A *rule* is a `hold` or `break` command that stays in force. A `hold` rule keeps matching messages from being delivered,
and a `break` rule (a *breakpoint*) freezes the lab just before a matching message is delivered, or just
after a node reports a matching change of its state.
"""

from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from cluster.check.states.fields import DOCUMENTED_FIELDS
from cluster.commands.state_conditions import StateCondition, includes_field, parse_state_condition
from cluster.commands.targets import Targets, is_client_name
from cluster.commands.verbs import user_nodes
from cluster.commands.words import Word
from cluster.core.errors import UNDECODABLE, UsageError
from cluster.core.types import NodeId
from cluster.telemetry.event_types.messages import InterceptionChanged
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported
from cluster.telemetry.tracing.observed import StateChanged, list_field_names
from cluster.user_systems.maelstrom.network import Network
from cluster.user_systems.protocol.control import BreakpointHit, ProblemKind
from cluster.user_systems.protocol.message import Message, build_alteration, parse_line
from cluster.user_systems.protocol.outbox import Clock, Outbox

RULES_MAX = 32


@dataclass(slots=True)
class _ActiveRule:
    """A `hold` or `break` command that is in force."""

    rule: user_nodes.Hold | user_nodes.Break
    match_count: int = 0

    @property
    def condition(self) -> StateCondition | None:
        return self.rule.condition if isinstance(self.rule, user_nodes.Break) else None

    def matches(self, message: Message) -> bool:
        rule = self.rule
        return (
            self.condition is None
            and rule.type in (user_nodes.ANY_TYPE, message.type)
            and _is_selected(message.sender, rule.senders)
            and _is_selected(message.dest, rule.receivers)
        )

    @property
    def remaining_command(self) -> str:
        """The text of the rule's command, with its match limit reduced by the matches so far."""
        return replace(self.rule, times=self.rule.times and self.rule.times - self.match_count).canonical()


def _is_selected(name: str, targets: Targets) -> bool:
    return not targets or name in targets or (user_nodes.ANY_CLIENT in targets and is_client_name(name))


def _describe_message(message: Message) -> str:
    return f"m{message.id} ({message.type or 'no type'} from {message.sender} to {message.dest})"


class Interceptor:
    """Keeps the active rules and executes the commands. A command that cannot be executed raises `UsageError`."""

    def __init__(self, network: Network, clock: Clock, outbox: Outbox) -> None:
        self._network = network
        self._clock = clock
        self._outbox = outbox
        self._rules: list[_ActiveRule] = []
        self._stopped_at: Message | None = None
        self._stopped_by = ""
        self._states: dict[NodeId, ReportedState] = {}
        self._exempt: set[int] = set()  # delayed by an operator, and so not intercepted again

    def execute(self, command: user_nodes.Interception) -> str:
        """Run a command, and describe the result. The caller must handle `send`, which injects a new message."""
        match command:
            case user_nodes.Hold() | user_nodes.Break():
                return self._add_rule(command)
            case user_nodes.ClearRules(kind=kind):
                return self._clear_rules(kind)
            case user_nodes.Deliver(everything=True):
                if not self._network.held:
                    raise UsageError("no messages are held: first run a command such as 'hold * to n1'")
                return f"messages delivered: {self._deliver_held()}"
            case user_nodes.Duplicate(message=number):
                original = self._network.log.recent.get(number) or self._select_message(number)
                return self._deliver(self._network.duplicate(original, is_manual=True))
            case user_nodes.Edit():
                return self._edit(self._select_message(command.message), command)
        assert isinstance(command, user_nodes.MessageCommand), "the engine handles `send`"
        message = self._select_message(command.message)
        self._withdraw(message)
        message.is_manual = True
        if isinstance(command, user_nodes.Drop):
            self._network.drop_now(message)
            return f"dropped {_describe_message(message)}"
        if isinstance(command, user_nodes.Delay):
            self._exempt.add(message.id)
            self._network.reschedule(message, command.delay_us)
            return f"delayed {_describe_message(message)}"
        return self._deliver(message)

    def step(self, paused: set[str]) -> tuple[Message, str]:
        """Deliver the next message whose receiver is not paused. Return it, and a description of the result."""
        message = self._stopped_at or self._network.next_in_flight(
            lambda each: each.dest not in paused and not self._matches_hold_rule(each)
        )
        if message is None:
            raise UsageError("no message is in flight: use 'resume' to let the nodes' timers run")
        self._withdraw(message)
        return message, self._deliver(message)

    def resume(self) -> None:
        """Deliver the message that triggered a breakpoint, unless a command has already delivered or removed it."""
        if self._stopped_by:
            self._stopped_by = ""
            self._publish_state()
        if (message := self._stopped_at) is not None:
            self._withdraw(message)
            self._network.deliver_now(message)

    def clear(self) -> None:
        """Remove all rules and deliver all held messages."""
        if self._rules or self._network.held:
            self._remove_rules(self._rules)
            self._deliver_held()

    def observe_state(self, event: StateReported) -> None:
        """Freeze the lab if a node's change of state meets the condition of a breakpoint."""
        earlier = self._states.get(event.node)
        before = earlier if earlier is not None and earlier.epoch == event.epoch else ReportedState()
        after = self._states[event.node] = before.updated(event)
        for active in self._rules:
            condition = self._find_condition(active, after)
            if condition is None or not _is_selected(event.node, active.rule.receivers):
                continue
            change = StateChanged(before, after)
            if condition.matches({**change.changes, **change.actions}):
                self._stopped_by = f"{event.node} reported {condition.text}"
                self._count_match(active)
                self._publish_state()
                return

    def _find_condition(self, active: _ActiveRule, state: ReportedState) -> StateCondition | None:
        """Return a breakpoint's condition. A word such as `vote` is one unless the nodes send messages of that type."""
        rule = active.rule
        if not isinstance(rule, user_nodes.Break) or rule.condition or rule.senders or rule.receivers:
            return active.condition
        is_field = rule.type not in self._network.types and includes_field(list_field_names(state), rule.type.lower())
        return parse_state_condition(Word(rule.type, 1)) if is_field and rule.type.isidentifier() else None

    def _add_rule(self, rule: user_nodes.Hold | user_nodes.Break) -> str:
        if len(self._rules) >= RULES_MAX:
            raise UsageError(f"too many rules (maximum {RULES_MAX}): remove them with 'hold off' or 'break off'")
        active = _ActiveRule(rule)
        note = ""
        if active.condition is not None:
            reported = {name for state in self._states.values() for name in list_field_names(state)}
            if not includes_field(reported, active.condition.field):
                note = " (no node has reported this field yet)"
            # A breakpoint on a documented field can be set before a node reports it.
            active.condition.check_field({*reported, *DOCUMENTED_FIELDS, "last_index"} - {"log"})
        self._rules.append(active)
        self._publish_state()
        return rule.canonical() + note

    def _clear_rules(self, kind: str) -> str:
        self._remove_rules([active for active in self._rules if active.rule.verb == kind])
        self._publish_state()
        return (
            f"hold rules removed; messages delivered: {self._deliver_held()}"
            if kind == "hold"
            else "breakpoints removed"
        )

    def _remove_rules(self, removed: list[_ActiveRule]) -> None:
        for active in removed:
            if not active.match_count:
                text = f"'{active.rule.canonical()}' matched no {'change of state' if active.condition else 'message'}"
                self._outbox.report_problem("", text, text, ProblemKind.WARNING)
        self._rules = [active for active in self._rules if active not in removed]

    def _publish_state(self) -> None:
        self._network.should_hold = self._should_hold if self._rules else None
        rules = tuple(active.remaining_command for active in self._rules)
        stopped_at = self._stopped_at.id if self._stopped_at else 0
        self._outbox.emit(InterceptionChanged(self._clock.machine_us, rules, stopped_at, self._stopped_by))

    def _matches_hold_rule(self, message: Message) -> bool:
        return any(isinstance(active.rule, user_nodes.Hold) and active.matches(message) for active in self._rules)

    def _should_hold(self, message: Message) -> bool:
        if message.id in self._exempt:
            self._exempt.remove(message.id)
            return False
        active = next((active for active in self._rules if active.matches(message)), None)
        if active is None:
            return False
        self._count_match(active)
        if isinstance(active.rule, user_nodes.Break):
            self._stopped_at = message
        else:
            message.is_manual = True
        if active.rule.times or self._stopped_at is message:
            self._publish_state()
        return True

    def _count_match(self, active: _ActiveRule) -> None:
        """Count a match, and freeze the lab if the rule is a breakpoint."""
        active.match_count += 1
        if active.match_count == active.rule.times:
            self._rules.remove(active)
        if isinstance(active.rule, user_nodes.Break):
            self._network.is_frozen = True
            self._outbox.send(BreakpointHit())

    def _select_message(self, message_id: int) -> Message:
        """Return the held or in-flight message with this ID.

        If `message_id` is 0, return the message that triggered a breakpoint. If there is no such message, return the
        oldest held message.
        """
        if message_id:
            message = self._network.find(message_id)
            if message is None:
                raise UsageError(f"m{message_id} is not held or in flight")
            return message
        if not self._network.held:
            raise UsageError(
                "no messages are held: specify an ID such as m1207, or first run a command such as 'hold * to n1'"
            )
        return self._stopped_at or self._network.held[min(self._network.held)]

    def _withdraw(self, message: Message) -> None:
        self._network.withdraw(message)
        if message is self._stopped_at:
            self._stopped_at = None
            self._publish_state()

    def _deliver(self, message: Message) -> str:
        reason = self._network.deliver_now(message)
        return (
            f"dropped {_describe_message(message)}: {reason}" if reason else f"delivered {_describe_message(message)}"
        )

    def _deliver_held(self) -> int:
        """Deliver all held messages. Return how many arrived, rather than being dropped."""
        messages = self._network.withdraw_held()
        self._stopped_at = None
        self._publish_state()
        return sum(not self._network.deliver_now(message) for message in messages)

    def _edit(self, message: Message, edit: user_nodes.Edit) -> str:
        try:
            document = msgspec.json.decode(message.line)
        except UNDECODABLE as error:
            raise UsageError(f"cannot edit {_describe_message(message)}: {error}") from error
        if not isinstance(document["body"], dict):
            raise UsageError(f"cannot edit {_describe_message(message)}: its body is not a JSON object")
        body = document["body"]
        before = msgspec.json.encode(body[edit.field]) if edit.field in body else b""
        body[edit.field] = msgspec.json.decode(edit.value)
        message.is_manual = True
        edited = parse_line(message.id, message.sender, msgspec.json.encode(document))
        self._network.rewrite(message, edited, build_alteration(edit.field, before, edit.value.encode()))
        return f"set {edit.field}={edit.value} in {_describe_message(message)}"
