"""Exports a talk as a web page, with the pictures of the talk screen's stage."""

from collections.abc import Sequence
from functools import partial

from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.frames import Film
from scenarios.talks.scenes import Scene
from scenarios.talks.talk import Talk
from tui.browser.slides import Picture, Slide, build_page
from tui.modes.picture.export import PAGE_LEGEND, list_pictures
from tui.modes.talk.panes import stage
from tui.modes.talk.view import TalkView
from tui.state import UiState
from tui.widgets.themes import ThemeStyles


def build_talk_page(talk: Talk, scenes: Sequence[Scene], ui: UiState, styles: ThemeStyles) -> str:
    """Return the page of a talk. `scenes` has the scene of every step."""
    slides: list[Slide] = []
    for index, scene in enumerate(scenes):
        starts_part = index in talk.part_starts
        pictures = _list_scene_pictures(TalkView(talk=talk, index=index, scene=scene), scene, ui)
        if scene.question:  # as in the terminal, it is asked before the stage changes
            agenda = partial(stage.rows, TalkView(talk=talk, index=index), ui)
            pictures.insert(0, agenda if starts_part else slides[-1].pictures[-1])
        heading = talk.part_title(index) if starts_part else ""
        commands = [f"Commands: {'; '.join(scene.commands)}"] if scene.commands else []
        commands += [scene.rejection] if scene.rejection else []
        slides.append(Slide(pictures, scene.caption, scene.question, heading, commands, scene.aftermath))
    origin = "simulated" if talk.simulated else "real cluster"
    return build_page(talk.title, origin, slides, PAGE_LEGEND, styles)


def _list_scene_pictures(view: TalkView, scene: Scene, ui: UiState) -> list[Picture]:
    if scene.step.view in stage.LAB_PANES:
        return [partial(stage.rows, view, ui)]
    return list_pictures(Film(Clip(scene.footage, scene.focus)), ui, scene.caption)
