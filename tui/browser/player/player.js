// Plays the slides of an exported page (see tui/browser/slides.py), which it reads from the transcript.
//
// A question is shown with the slide's first frame, and its caption only with the last. Any other step opens at its last
// frame, which its caption describes. Nothing moves until the reader asks for it, and a reader who prefers reduced
// motion gets an animation only from the Play button.

import { Screen } from "../static/screen.js";

const SEEKS_PER_S = 5;
const STOPS_PER_STEP = 20; // of the slider. Steps have equal shares, so that a still picture can be reached too.
const MENU_WORDS_MAX = 10; // enough to tell steps apart, in two lines of a phone's menu
const FRAME_GAP_MAX_MS = 250; // after a stall or in a hidden tab, a slide continues where it was
const SWIPE_PX_MIN = 40; // about a finger's width, which a tap does not move
const ZOOM_MAX = 1.05; // a pinch rarely ends at exactly 1

const element = (id) => document.getElementById(id);
const slides = [...document.querySelectorAll("article")];
const stopsPerSlide = slides.length > 1 ? STOPS_PER_STEP : Math.max(2, Number(slides[0].dataset.last) + 1);
const upright = matchMedia("(max-width: 700px), (max-height: 500px)");
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
const hasAddress = location.protocol !== "about:"; // the `srcdoc` of an iframe has none
const screen = new Screen();
let index = 0;
let position = 0; // in frames, with a fraction
let frames = null; // null while they are being decoded
let displayed = null;
let animation = null;
let swipeStart = null;

const textOf = (slide, name) => slide.querySelector(`.${name}`)?.textContent ?? "";
const lastFrame = () => Number(slides[index].dataset.last);
const framesPerS = () => Number(slides[index].dataset.rate);
const framesPerSeek = () => Math.ceil(framesPerS() / SEEKS_PER_S);
const isAtEnd = () => position >= lastFrame();
const hasQuestion = () => textOf(slides[index], "question") !== "";
const isAsking = () => hasQuestion() && !isAtEnd();
const openingFrame = () => (hasQuestion() || slides.length === 1 ? 0 : lastFrame()); // a single slide is a clip

/** Return each frame of a slide as a message that has all of its rows. */
async function decodeFrames(base64) {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const updates = await new Response(new Response(bytes).body.pipeThrough(new DecompressionStream("gzip"))).json();
  const rows = [];
  return updates.map((update) => {
    for (const row of update.changed) rows[row[0]] = row;
    return { ...update, changed: [...rows] };
  });
}

async function loadFrames() {
  const chooseData = () => slides[index].dataset[upright.matches ? "upright" : "wide"];
  const data = chooseData();
  frames = null;
  const decoded = await decodeFrames(data);
  if (data === chooseData()) frames = decoded; // otherwise the reader has moved on
  show();
}

function setText(id, text) {
  if (element(id).textContent !== text) element(id).textContent = text; // a screen reader announces each assignment
}

function show() {
  const frame = frames?.[Math.floor(position)];
  if (frame && frame !== displayed) {
    screen.update({ ...frame, changed: frame.changed.filter((row, y) => row !== displayed?.changed[y]) });
    displayed = frame;
  }
  setText("question", textOf(slides[index], "question"));
  setText("caption", isAsking() ? "" : textOf(slides[index], "caption"));
  setText("footnote", isAtEnd() ? textOf(slides[index], "footnote") : "");
  setText("play", animation !== null ? "Pause" : isAtEnd() ? "Replay" : "Play");
  setText("next", !isAsking() ? "Next" : animation === null ? "Find out" : "Answer");
  moveSlider();
  element("play").setAttribute("aria-disabled", lastFrame() === 0);
  element("back").setAttribute("aria-disabled", index === 0 && position === openingFrame());
  element("next").setAttribute("aria-disabled", index === slides.length - 1 && isAtEnd());
}

function moveSlider() {
  const slider = element("seek");
  const seconds = `${(position / framesPerS()).toFixed(1)} seconds`;
  slider.setAttribute("aria-valuetext", slides.length > 1 ? `Step ${index + 1}, ${seconds}` : seconds);
  // Any of its stops stands for a still picture. Snapping to one of them would trap the arrow keys.
  if (lastFrame() === 0 && Math.floor(slider.value / stopsPerSlide) === index) return;
  slider.value = index * stopsPerSlide + (isAtEnd() ? 1 : position / lastFrame()) * (stopsPerSlide - 1);
}

function followSlider() {
  const stop = Number(element("seek").value);
  const number = Math.floor(stop / stopsPerSlide);
  const frame = ((stop % stopsPerSlide) * Number(slides[number].dataset.last)) / (stopsPerSlide - 1);
  if (number === index) seek(frame);
  else openSlide(number, frame);
}

/** Pause at a frame. */
function seek(frame) {
  cancelAnimationFrame(animation);
  animation = null;
  position = Math.max(0, Math.min(frame, lastFrame()));
  show();
}

function play() {
  let previousMs = null;
  const advance = (nowMs) => {
    const elapsedS = Math.min(nowMs - (previousMs ?? nowMs), FRAME_GAP_MAX_MS) / 1000;
    previousMs = nowMs;
    position += elapsedS * framesPerS() * Number(element("speed").value);
    animation = requestAnimationFrame(advance);
    if (isAtEnd()) seek(position);
    else show();
  };
  seek(isAtEnd() ? 0 : position);
  animation = requestAnimationFrame(advance);
  show();
}

function togglePlay() {
  if (animation === null) play();
  else seek(position);
}

function openSlide(number, frame) {
  index = number;
  element("steps").selectedIndex = index;
  setText("part", element("steps").options[index].parentElement.label ?? "");
  element("link").textContent = `Step ${index + 1} of ${slides.length}`;
  loadFrames();
  seek(frame ?? openingFrame());
  if (hasAddress) {
    element("link").href = `#step-${index + 1}`;
    // Replacing the entry leaves the browser's Back button to the page that embeds this one.
    if (index > 0 || location.hash) history.replaceState(null, "", element("link").href);
  }
}

function openLinkedSlide() {
  const number = Number(/^#step-(\d+)$/.exec(location.hash)?.[1] ?? 1);
  openSlide(Math.max(1, Math.min(number, slides.length)) - 1);
}

/** Go to the next slide. An open question is played or answered first, so that no answer is skipped. */
function next() {
  if (!isAsking() && index < slides.length - 1) {
    openSlide(index + 1, 0);
    if (hasQuestion()) return;
  }
  if (isAtEnd()) return;
  if (animation !== null || reducedMotion.matches) seek(Infinity);
  else play();
}

function back() {
  if (index > 0) openSlide(index - 1, Infinity);
  else seek(openingFrame());
}

const KEYS = {
  ArrowRight: next, PageDown: next, n: next, ArrowLeft: back, PageUp: back, p: back, " ": togglePlay,
  ",": () => seek(position - framesPerSeek()), ".": () => seek(position + framesPerSeek()),
  Home: () => seek(0), End: () => seek(Infinity),
};

function onKeyDown(event) {
  if (event.ctrlKey || event.altKey || event.metaKey || !Object.hasOwn(KEYS, event.key)) return;
  event.preventDefault(); // a click leaves the focus on a control, which can still be operated with Enter, ↑ and ↓
  KEYS[event.key]();
}

function onTouchStart(event) {
  // A second finger zooms, and on a zoomed page one finger pans.
  const canSwipe = event.touches.length === 1 && visualViewport.scale <= ZOOM_MAX && event.target !== element("seek");
  swipeStart = canSwipe ? { x: event.touches[0].clientX, y: event.touches[0].clientY } : null;
}

function onTouchEnd(event) {
  if (swipeStart === null || !getSelection().isCollapsed) return; // a drag after a long press selects text
  const right = event.changedTouches[0].clientX - swipeStart.x;
  const down = event.changedTouches[0].clientY - swipeStart.y;
  swipeStart = null;
  if (Math.abs(right) < Math.max(SWIPE_PX_MIN, 2 * Math.abs(down))) return; // a tap, or scrolling
  if (right < 0) next();
  else back();
}

/** Return the first words of a slide, which never give away an answer. */
function nameSlide(slide) {
  const words = (textOf(slide, "question") || textOf(slide, "caption")).split(" ");
  return words.slice(0, MENU_WORDS_MAX).join(" ") + (words.length > MENU_WORDS_MAX ? " …" : "");
}

function listSlides() {
  let group = element("steps");
  slides.forEach((slide, number) => {
    if (slide.previousElementSibling.matches("h2")) {
      group = element("steps").appendChild(document.createElement("optgroup"));
      group.label = slide.previousElementSibling.textContent;
    }
    group.append(new Option(`${number + 1}. ${nameSlide(slide)}`));
    slide.querySelector("a")?.addEventListener("click", (event) => {
      event.preventDefault();
      openSlide(number);
      element("next").focus();
      scrollTo(0, 0);
    });
  });
}

/** Stack an invisible copy of each slide's text behind the current one, so that the picture never changes its size. */
function reserveTextSpace() {
  for (const slide of slides) {
    const copy = element("text").appendChild(document.createElement("div"));
    copy.className = "reserved";
    copy.append(...slide.cloneNode(true).querySelectorAll("p:not(.details)"));
  }
}

listSlides();
reserveTextSpace();
element("seek").max = slides.length * stopsPerSlide - 1;
document.querySelector("main").classList.add("scripted");
for (const id of ["player", "help"]) element(id).hidden = false;
for (const id of ["steps", "link", "back", "next"]) element(id).hidden = slides.length === 1;
element("transcript").open = slides.length === 1; // it gives away the answers
element("back").addEventListener("click", back);
element("play").addEventListener("click", togglePlay);
element("next").addEventListener("click", next);
element("seek").addEventListener("input", followSlider);
element("steps").addEventListener("change", (event) => openSlide(event.target.selectedIndex));
document.addEventListener("keydown", onKeyDown);
document.addEventListener("touchstart", onTouchStart);
document.addEventListener("touchend", onTouchEnd);
upright.addEventListener("change", loadFrames);
window.addEventListener("hashchange", openLinkedSlide);
openLinkedSlide();
