"""Exported pages, in headless Chromium without a network. Most use the stored rehearsal with other captions."""

import html
import io
from pathlib import Path

import pytest
from PIL import Image, ImageDraw
from playwright.async_api import expect

from cluster.text.output_files import write_output
from tests.released.samples import FIFTH, unpacked
from tests.tui.web.browser import TIMEOUT_MS, in_browser_loop, wait_for_text
from tui.browser.run_page.page import render_document
from tui.browser.slides import Slide, build_page
from tui.cli import run
from tui.shell.painting.theming import load_styles

pytestmark = pytest.mark.exhaustive

# As TOML, and as the reader must see it.
MARKUP = r"</script><!-- <img src=x> $title &amp; \u001b[31m \u202eZ"
SHOWN = "</script><!-- <img src=x> $title &amp; ?[31m ?Z"
QUESTION = f"{SHOWN} What happens if n3 crashes?"
ANSWER = f"{SHOWN} After 1.4 s, n1 and n2 elect n1."


@pytest.fixture
def talk(tmp_path, monkeypatch):
    monkeypatch.chdir(unpacked("rehearsal.tar.gz", tmp_path, FIFTH))
    text = (FIFTH / "talk.toml").read_text()
    for key in ("title", "part", "question", "caption"):
        text = text.replace(f'{key} = "', f'{key} = "{MARKUP} ')
    Path("talk.toml").write_text(text)
    return Path("talk.toml")


def export(file, *options):
    return run(["demo", "--talk", "talk.toml", "--runs", "runs", "--export", file, *options])


@pytest.fixture
def url(talk):
    assert export("talk.html") == 0
    return Path("talk.html").absolute().as_uri()


async def wait_for(page, selector, text):
    await expect(page.locator(selector)).to_have_text(text, timeout=TIMEOUT_MS)


@pytest.mark.processes
@in_browser_loop
async def test_talk_plays_to_its_end_on_a_phone(url, browser):
    page = await browser.open(url, width=375, height=667, pixel_ratio=2, offline=True, has_touch=True)
    assert (await page.title(), await page.locator("img").count()) == (f"{SHOWN} Failover", 0)
    await page.select_option("#speed", "4")
    await page.tap("#play")
    await wait_for(page, "#play", "Replay")
    await page.tap("#next")
    await wait_for(page, "#question", QUESTION)
    await wait_for_text(page, "★ n3")
    # The click and the reading happen in one task, so the animation cannot end in between.
    started = "() => { next.click(); return [play.textContent, caption.textContent]; }"
    assert await page.evaluate(started) == ["Pause", ""]
    await wait_for(page, "#caption", ANSWER)
    await wait_for_text(page, "★ n1")
    await page.tap("#next")
    await wait_for(page, "#play", "Replay")
    await wait_for_text(page, "suspects n3")
    assert page.url == f"{url}#step-3"
    await expect(page.locator("#next")).to_be_disabled()
    assert 9.5 < await page.evaluate("parseFloat(document.getElementById('screen').style.fontSize)") < 14
    assert await page.evaluate("document.documentElement.scrollWidth") == 375


@pytest.mark.processes
@in_browser_loop
async def test_link_and_keys_work_in_a_frame_with_reduced_motion(url, browser):
    course = Path(url.removeprefix("file://")).with_name("course.html")
    course.write_text('<iframe src="talk.html#step-2" sandbox="allow-scripts" width="1000" height="700"></iframe>')
    page = await browser.open(course.as_uri(), offline=True, reduced_motion="reduce")
    frame = page.frames[1]
    await wait_for(frame, "#question", QUESTION)
    await frame.click("#viewport")
    await page.keyboard.press("ArrowRight")
    assert await frame.text_content("#caption") == ANSWER
    await wait_for_text(frame, "★ n1")
    await frame.fill("#seek", "20")
    await wait_for_text(frame, "★ n3")
    assert await frame.text_content("#caption") == ""
    await page.keyboard.press("p")
    await wait_for(frame, "#link", "Step 1 of 3")


@pytest.fixture
def slides_url(tmp_path):
    """Three slides. At a rate of 0, each plays until a key stops it."""
    slides = [Slide([lambda width, height: []] * 2, f"Caption {number}", frames_per_s=0) for number in (1, 2, 3)]
    (tmp_path / "slides.html").write_text(build_page("Slides", "", slides, {}, load_styles("")))
    return (tmp_path / "slides.html").as_uri()


@pytest.mark.processes
@in_browser_loop
async def test_keys_step_and_play_whatever_has_the_focus(slides_url, browser):
    page = await browser.open(slides_url, offline=True, reduced_motion="reduce")
    for control in ("#next", "#back", "#play", "#speed", "#steps", "#seek", "#link", "#help summary"):
        await page.focus(control)
        seen = []
        for key in ("ArrowRight", "n", "ArrowLeft", "Space", "Space", "PageUp"):
            await page.keyboard.press(key)
            seen.append(await page.evaluate("`${steps.selectedIndex + 1} ${play.textContent}`"))
        assert seen == ["2 Replay", "3 Replay", "2 Replay", "2 Pause", "2 Play", "1 Replay"], control
    assert await page.input_value("#speed") == "1"
    await page.press("#next", "Enter")
    assert await page.text_content("#caption") == "Caption 2"


@pytest.mark.processes
@in_browser_loop
async def test_only_a_sideways_swipe_of_one_finger_steps(slides_url, browser):
    page = await browser.open(slides_url, width=390, height=664, has_touch=True, reduced_motion="reduce")
    session = await page.context.new_cdp_session(page)
    await page.evaluate("window.ended = 0; addEventListener('touchend', (event) => ended += !event.touches.length)")

    async def swipe(right, down=0, fingers=1):
        ended = await page.evaluate("ended")
        for kind, share in (("touchStart", 0), ("touchMove", 0.5), ("touchMove", 1)):
            points = [{"x": 200 + share * right, "y": 200 + share * down + 50 * id, "id": id} for id in range(fingers)]
            await session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})
        await session.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
        await page.wait_for_function("(before) => ended > before", arg=ended)
        return await page.text_content("#caption")

    assert [await swipe(-120), await swipe(-120, 20), await swipe(120)] == ["Caption 2", "Caption 3", "Caption 2"]
    assert [await swipe(-20), await swipe(-60, 100), await swipe(-120, fingers=2)] == ["Caption 2"] * 3


@pytest.fixture(scope="module")
def safety_url(tmp_path_factory):
    """The shipped talk with the longest captions. Fewer frames make the export quick; the first and last remain."""
    file = tmp_path_factory.mktemp("export") / "talk.html"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tui.modes.picture.export.FRAMES_PER_S", 0.25)
        assert run(["demo", "--talk", "raft-safety", "--runs", str(file.parent), "--export", str(file)]) == 0
    return file.as_uri()


MEASURE_STEPS = """() => [...steps.options].map((option) => {
    const measure = (selector) => document.querySelector(selector).getBoundingClientRect().toJSON();
    option.selected = true;
    steps.dispatchEvent(new Event("change"));
    const opened = measure("#viewport");
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "End", bubbles: true }));
    return { opened, picture: measure("#viewport"), caption: measure("#caption"), controls: measure("nav") };
})"""


@pytest.mark.processes
@pytest.mark.parametrize(("width", "height", "ratio"), [(390, 664, 3), (1280, 720, 1)])
@in_browser_loop
async def test_picture_caption_and_controls_fill_the_window_in_every_step(safety_url, browser, width, height, ratio):
    page = await browser.open(safety_url, width=width, height=height, pixel_ratio=ratio, is_mobile=ratio > 1)
    await wait_for_text(page, "n1")
    assert (await page.locator("#graphics").bounding_box())["width"] > 0.95 * width
    steps = await page.evaluate(MEASURE_STEPS)
    assert len(steps) == 34
    assert [n for n, step in enumerate(steps, 1) if step["caption"]["bottom"] > step["controls"]["top"]] == []
    for step in steps:
        assert step["picture"]["bottom"] <= step["caption"]["top"] < step["caption"]["bottom"]
        assert step["controls"]["bottom"] <= height
        assert step["picture"]["height"] >= 26 * 12  # its rows stay legible
        assert step["picture"] == step["opened"] == steps[0]["picture"]  # no text moves it


@pytest.mark.processes
@in_browser_loop
async def test_slider_shows_and_seeks_the_position_in_the_talk(safety_url, browser):
    page = await browser.open(safety_url, offline=True)
    assert await page.evaluate("(seek.valueAsNumber + 1) / (Number(seek.max) + 1)") == 1 / 34
    await page.press("#seek", "ArrowUp")
    await wait_for(page, "#link", "Step 2 of 34")
    await page.fill("#seek", await page.get_attribute("#seek", "max"))
    await wait_for(page, "#link", "Step 34 of 34")
    await page.click("#back")
    assert await page.evaluate("(seek.valueAsNumber + 1) / (Number(seek.max) + 1)") == 33 / 34


# One connected figure. A gap would split it, or join two of the areas that it encloses.
LINES = ("┌─┬─┐┏━┳━┓╭─╮", "│ │ │┃ ┃ ┃│ │", "├─┼─┤┣━╋━┫│ │", "└─┴┬┘┗┳┻━┛╰┬╯", "   ╰──┸────┴█▀█▄█▁█▔█▏")


@pytest.mark.processes
@in_browser_loop
async def test_lines_are_unbroken_at_any_scale(browser, tmp_path):
    slide = Slide([lambda width, height: [(), *(((f" {line}", "title"),) for line in LINES)]], "")
    (tmp_path / "lines.html").write_text(build_page("", "", [slide], {}, load_styles("")))
    for width, height, ratio in ((1280, 720, 1), (1111, 701, 1.25), (390, 664, 3), (412, 700, 2.625), (320, 568, 2)):
        page = await browser.open((tmp_path / "lines.html").as_uri(), width=width, height=height, pixel_ratio=ratio)
        await wait_for_text(page, "┸")
        assert await page.locator("#rows .glyph").count() == 0  # none is left to a font
        with Image.open(io.BytesIO(await page.locator("#graphics").screenshot())) as image:
            figure = image.convert("L").crop((0, 0, image.width // 2, image.height // 3))
        ink = figure.point(lambda brightness: 255 if brightness > 90 else 0)
        assert (count_regions(ink, 255), count_regions(ink, 0)) == (1, 10), width  # nine areas and the outside


def count_regions(image, colour):
    count = 0
    while (index := image.tobytes().find(colour)) >= 0:
        ImageDraw.floodfill(image, (index % image.width, index // image.width), 128)
        count += 1
    return count


@pytest.mark.processes
@in_browser_loop
async def test_link_shows_the_picture_that_its_caption_describes(safety_url, browser):
    page = await browser.open(f"{safety_url}#step-14", width=390, height=664, offline=True)
    await wait_for_text(page, "★ n5")
    assert "x=2 was committed and applied, and now x=3 has replaced it" in await page.text_content("#caption")
    picture = await page.text_content("#rows")
    assert (picture.count("t2 x=2"), picture.count("t3 x=3")) == (0, 5)


@pytest.mark.processes
@in_browser_loop
async def test_menu_has_distinct_names_and_each_press_of_next_shows(safety_url, browser):
    page = await browser.open(safety_url, offline=True)
    names = [text.partition(". ")[2] for text in await page.locator("#steps option").all_text_contents()]
    press_next = """(times) => Array.from({ length: times }, () => {
        next.click();
        return [steps.selectedIndex + 1, next.textContent];
    })"""
    presses = await page.evaluate(press_next, 8)
    assert presses[:3] == [[2, "Find out"], [2, "Answer"], [2, "Next"]]
    assert presses[6:] == [[4, "Next"], [5, "Find out"]]  # step 4 has no question, and is still playing
    assert len(set(names)) == 34
    assert names[1].startswith("n1 crashes, and n2 and n4 time out")  # the question, not its answer


@pytest.fixture
def clip_url(tmp_path, capsys):
    commands = ["to 1s", "crash leader", "to role leader", f"export html {tmp_path / 'clip.html'}"]
    assert run(["debug", "7", "-n", "3", "--calm", "--steps", "2500", *(f"--do={each}" for each in commands)]) == 0
    assert "clip.html: exported steps 1844 to 1961" in capsys.readouterr().out
    return (tmp_path / "clip.html").as_uri()


@pytest.mark.processes
@in_browser_loop
async def test_debugger_exports_the_election_around_its_step(clip_url, browser):
    page = await browser.open(clip_url, offline=True)
    await wait_for_text(page, "★ n2 leads term 1")
    assert (await page.title()).startswith("Instant replay: Steps 1,844 to 1,961")
    await page.press("#seek", "End")
    await wait_for_text(page, "★ n3 leads term 2")
    await expect(page.locator("#transcript").get_by_text("1.1652 s: n3 becomes leader of term 2")).to_be_visible()


@pytest.fixture(scope="module")
def playlist_url(tmp_path_factory):
    """Two incidents, from their shipped recordings."""
    file = tmp_path_factory.mktemp("export") / "demo.html"
    assert run(["demo", "stale-lock-holder,2pc-in-doubt", "--runs", str(file.parent), "--export", str(file)]) == 0
    return file.as_uri()


@pytest.mark.processes
@pytest.mark.parametrize(("width", "height", "ratio"), [(390, 664, 3), (1280, 720, 1)])
@in_browser_loop
async def test_playlist_goes_from_the_question_to_the_lesson(playlist_url, browser, width, height, ratio):
    page = await browser.open(
        playlist_url, width=width, height=height, pixel_ratio=ratio, offline=True, reduced_motion="reduce"
    )

    async def advance_to(text):
        for _ in range(await page.locator("article").count()):
            await page.click("#next")
            if text in await page.text_content("#current"):
                return
        pytest.fail(f"no step has {text!r}")

    await wait_for_text(page, "all ten")
    assert await page.title() == "One worker pauses while it holds the locks on ten orders (and 1 more incident)"
    await advance_to("w1 is paused")
    await wait_for_text(page, "lock, token 2")
    await page.keyboard.press(",")
    # The screen is painted in the next animation frame, so the key's effect is not there at once.
    await expect(page.locator("#rows")).not_to_contain_text("lock, token 2", timeout=TIMEOUT_MS)
    assert "lock expires" in await page.text_content("#rows")  # exactly one step back
    await advance_to("10 customers were charged twice")
    await wait_for_text(page, "charge again")
    await advance_to("Which change fixes the failure?")
    assert await page.text_content("#caption") == ""
    await advance_to("Enable fencing tokens")
    await wait_for_text(page, "A pause can outlast any TTL")
    await advance_to("Root cause")
    await wait_for_text(page, "charge again")
    await advance_to("A lock with a TTL can expire")
    await wait_for_text(page, "charge refused")
    is_phone = width < height
    assert ("charge again" not in await page.text_content("#rows")) == is_phone
    assert (await page.locator("#steps").bounding_box())["width"] > 300  # room for the name of a step
    assert await page.locator("#steps optgroup").count() == 2
    steps = await page.evaluate(MEASURE_STEPS)
    assert all(step["caption"]["bottom"] <= step["controls"]["top"] for step in steps)
    assert max(step["controls"]["bottom"] for step in steps) <= height


def test_page_has_a_transcript_and_no_local_path(url, tmp_path):
    page = Path("talk.html").read_text()
    assert ANSWER in html.unescape(page)
    assert page.count("</script>") == 1
    assert tmp_path.name not in page


def test_simulated_talk_gives_the_same_page_every_time(talk):
    talk.write_text(f"simulated = true\n{talk.read_text()}")
    assert export("first.html") == export("second.html") == 0
    assert Path("first.html").read_text() == Path("second.html").read_text()
    assert "<small>simulated</small>" in Path("first.html").read_text()


@pytest.mark.parametrize("header", ["", "simulated = true\n"])
def test_failed_step_exports_nothing(talk, header, capsys):
    talk.write_text(header + talk.read_text().replace("{votes} >= 2", "{votes} >= 3"))
    write_output("talk.html", render_document("previous", ()).encode())
    previous = Path("talk.html").read_text()
    assert export("talk.html") == 1
    assert "nothing was exported: step 2" in capsys.readouterr().err
    assert Path("talk.html").read_text() == previous


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["missing/talk.html"], "cannot write missing/talk.html"),
        (["talk.toml"], "ends in .html"),
        (["talk.html", "--theme", "none"], "unknown theme"),
        (["talk.html", "--at", "2"], "saves a whole talk"),
        (["talk.html", "--recorded"], "has no recording"),
    ],
)
def test_bad_option_fails_before_the_rehearsal(talk, arguments, error, capsys):
    talk.write_text(talk.read_text().replace("300ms", "301ms"))  # the stored rehearsal no longer fits
    assert export(*arguments) == 2
    out, err = capsys.readouterr()
    assert (out, error in err) == ("", True)
