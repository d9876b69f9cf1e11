"""`MemberHandle`: the interface through which a team member's browser takes part in a shared on-call drill.

The member's role, such as incident commander, determines which commands are allowed.
"""

from collections.abc import Callable

from msgspec.structs import replace

from scenarios.drill.engine.host_access import OPERATOR_ONLY
from scenarios.drill.model.actions import VERBS
from scenarios.drill.model.team import Member, NotPermitted, Role
from scenarios.drill.prompt.queries import split_command
from tui.modes.drill.handle import DrillHandle
from tui.modes.drill.view import DrillView
from tui.web.drill.shared import SharedDrill


class MemberHandle(DrillHandle):
    """Performs commands in the name of `member`. It can neither start or end a drill, open a shell nor write a file.

    Attributes:
        on_loaded: Called when a log search (`search`) or the loading of an older log (`load_batch`) has finished. The
            results appear only in this member's browser.
    """

    # A search waits this long for further typing. This avoids needless work in the search thread, which members share.
    SEARCH_DELAY_S = 0.3

    def __init__(self, shared: SharedDrill, member: Member) -> None:
        self.shared = shared
        self.member = member
        self.on_loaded: Callable[[], None] = lambda: None
        super().__init__(shared.run)

    def _shared_view(self) -> DrillView:
        commander = self.shared.team.commander
        if commander is None or self.member.role == Role.COMMANDER:
            return self.shared.view
        return replace(self.shared.view, commander=commander.name)

    def _explain_denial(self, line: str) -> str:
        verb, _ = split_command(line)
        try:
            if verb in VERBS:
                self.shared.run.session.authorize(self.member, verb)
        except NotPermitted as error:
            return str(error)
        return ""

    def execute(self, line: str) -> str:
        if denial := self._explain_denial(line):  # before parsing, which would report a missing argument instead
            raise NotPermitted(denial)
        return self.shared.execute(self.member, line)

    def list_completions(self, text: str) -> tuple[str, ...]:
        return tuple(line for line in super().list_completions(text) if not self._explain_denial(line))

    def explain_command(self, text: str) -> tuple[str, ...]:
        denial = self._explain_denial(text)
        return (denial,) if denial else super().explain_command(text)

    async def search(self, phrase: str) -> None:
        await super().search(phrase)
        self.on_loaded()

    async def load_batch(self, batch: int) -> None:
        await super().load_batch(batch)
        self.on_loaded()

    async def run(self) -> None:
        raise NotPermitted("only the host can run another drill")

    async def open_shell(self) -> None:
        raise NotPermitted(f"shell: {OPERATOR_ONLY}")

    def end_early(self) -> None:
        raise NotPermitted("only the host can end the drill early")

    def write_post_mortem(self) -> str:
        raise NotPermitted("a browser cannot write files on the host; download the post-mortem instead")
