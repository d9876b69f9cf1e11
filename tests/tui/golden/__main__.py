"""Regenerates the golden screens: `python -m tests.tui.golden`. Review the diff before committing."""

import asyncio

from tests.tui.golden.scenes import COLOURED, FOLDER, SCENES, golden_path, render_scene


async def _regenerate() -> None:
    for old in [*FOLDER.glob("*-*x*.txt"), *FOLDER.glob("*.svg")]:
        old.unlink()
    for scene in SCENES:
        for size in scene.sizes:
            golden_path(scene, size).write_text((await render_scene(scene, size)).text, encoding="utf-8")
    golden_path(*COLOURED).with_suffix(".svg").write_text((await render_scene(*COLOURED)).svg, encoding="utf-8")


if __name__ == "__main__":
    asyncio.run(_regenerate())
