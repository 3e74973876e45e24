// Notices when a button slides to where another has just been, or under a repeated click.
// Anything on the host's page can move it, such as another cell, so this measures and does not ask the cards.

type Layout = { box: DOMRect; scrolled: number; extent: number };
type Watched = { layout: Layout; onTakenPlace: () => void };
/** Where a button has been, or a click. */
type Place = { box: DOMRect; button?: Element; at: number };

const MEMORY_MS = 3000;
const INTERVAL_MS = 100;

const watched = new Map<Element, Watched>();
let places: Place[] = [];
let timer: ReturnType<typeof setInterval> | undefined;
let frame = 0;

/** Calls `onTakenPlace` whenever the button moves into another's place. Returns the function that ends this. */
export function watchPlace(button: Element, onTakenPlace: () => void): () => void {
  if (!watched.size) {
    timer = setInterval(checkPlaces, INTERVAL_MS);
    addEventListener("pointerdown", notePress, true);
  }
  const entry = { layout: layoutOf(button), onTakenPlace };
  watched.set(button, entry);
  return () => {
    places.push({ box: entry.layout.box, button, at: performance.now() });
    watched.delete(button);
    checkPlacesBeforePaint();
    if (watched.size) return;
    clearInterval(timer);
    removeEventListener("pointerdown", notePress, true);
  };
}

export function checkPlacesBeforePaint(): void {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(checkPlaces);
}

function notePress({ clientX, clientY }: PointerEvent): void {
  checkPlaces(); // a button may have moved since the last check
  places.push({ box: new DOMRect(clientX, clientY, 1, 1), at: performance.now() });
}

function checkPlaces(): void {
  const at = performance.now();
  places = places.filter((place) => at - place.at < MEMORY_MS);
  const moves = [];
  for (const [button, entry] of watched) {
    const before = entry.layout;
    if (isSame(before.box, button.getBoundingClientRect())) continue;
    const after = layoutOf(button);
    entry.layout = after;
    // A list that gets shorter scrolls too, but not because the viewer wants that.
    const isScrolled = after.scrolled !== before.scrolled && after.extent === before.extent;
    if (!isScrolled) places.push({ box: before.box, button, at });
    moves.push({ button, entry, before, isScrolled });
  }
  for (const { button, entry, before, isScrolled } of moves) {
    // A space in a sentence can scroll a button under a repeated click.
    const others = places.filter((place) => (isScrolled ? !place.button : place.button !== button));
    const isEntered = ({ box }: Place) => overlaps(entry.layout.box, box) && !overlaps(before.box, box);
    const wasHidden = before.box.width === 0;
    if (wasHidden || others.some(isEntered)) entry.onTakenPlace();
  }
}

/** Returns where a button is on the screen, how far the boxes around it are scrolled, and how long they are. */
function layoutOf(button: Element): Layout {
  const layout = { box: button.getBoundingClientRect(), scrolled: 0, extent: 0 };
  for (let box = parentOf(button); box; box = parentOf(box)) {
    layout.scrolled += box.scrollTop + box.scrollLeft;
    layout.extent += box.scrollHeight;
  }
  return layout;
}

const parentOf = ({ parentNode, parentElement }: Element) =>
  parentNode instanceof ShadowRoot ? parentNode.host : parentElement;

const isSame = (a: DOMRect, b: DOMRect) => a.x === b.x && a.y === b.y && a.width === b.width;

const overlaps = (a: DOMRect, b: DOMRect) =>
  a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
