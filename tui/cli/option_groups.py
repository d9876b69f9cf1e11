"""Lists a command's options under headings in `--help`."""

from collections.abc import Mapping
from typing import Any

import click

SHARE_FLAGS = "--share --share-port --share-bind --share-cert --share-key --public-url"


class GroupedCommand(click.Command):
    """A command whose `groups` map each heading to its flags, separated by spaces. Any other options come last."""

    def __init__(self, *args: Any, groups: Mapping[str, str] | None = None, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.groups = groups or {}

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        options = [param for param in self.get_params(ctx) if isinstance(param, click.Option)]
        by_flag = {flag: option for option in options for flag in option.opts}
        sections = {heading: [by_flag[flag] for flag in flags.split()] for heading, flags in self.groups.items()}
        others = [option for option in options if not any(option in section for section in sections.values())]
        sections["Other options" if self.groups else "Options"] = others
        for heading, section in sections.items():
            with formatter.section(heading):
                formatter.write_dl([row for option in section if (row := option.get_help_record(ctx))])
