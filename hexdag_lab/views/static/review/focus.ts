// The element with the focus can go at any time, as when a colleague decides its card. The focus would fall to the
// page's body, where Tab starts over, a space scrolls, and a letter may be a command of the notebook.

const FIELD = "input:not([type=checkbox], [type=radio]), textarea";
const REASON_FIELD = ".reason, footer > input";
const CONTROL = "input, textarea, select, summary, a, button:not([role=tab])";
const PAGE_ENTRY = ".review > footer, .page > header > h2[tabindex]";

const isUsable = (element: Element) => element.checkVisibility() && !element.matches(":disabled");

/** Gives the focus to an element, which need not be a control. Tab goes on from there. */
export function parkFocus(element: HTMLElement): void {
  if (!element.hasAttribute("tabindex")) {
    element.tabIndex = -1;
    element.addEventListener("blur", () => element.matches(":focus") || element.removeAttribute("tabindex"));
  }
  element.focus({ preventScroll: true });
}

/** When the focused element goes, the nearest one around it takes the focus, and the rest of a sentence is dropped. */
export function keepFocus(root: ShadowRoot): void {
  let focusPath: HTMLElement[] = []; // the focused element, and then those around it
  let parking: HTMLElement | undefined;
  const restore = () => {
    const [focused, ...ancestors] = focusPath;
    const isElsewhere = root.activeElement !== focused && document.activeElement !== document.body;
    if (!focused || isElsewhere) return;
    // A page may still be loading when the focus is parked, so its entry is looked for again.
    if (isUsable(focused) && focused !== parking) return;
    parking = [focused, ...ancestors].find(isUsable);
    const pageEntry = [...(parking?.querySelectorAll<HTMLElement>(PAGE_ENTRY) ?? [])].find(isUsable);
    const target = pageEntry ?? parking;
    if (target && target !== focused) parkFocus(target);
  };
  const forgetIfLeft = () => {
    const [focused] = focusPath;
    if (focused && isUsable(focused) && !root.activeElement) focusPath = [];
  };
  root.addEventListener("focusin", (event) => {
    const path = event.composedPath();
    focusPath = path.slice(0, path.indexOf(root)).filter((target) => target instanceof HTMLElement);
  });
  // A browser may send this just before it removes the element.
  root.addEventListener("focusout", () => queueMicrotask(forgetIfLeft));
  new MutationObserver(restore).observe(root, {
    subtree: true,
    childList: true,
    attributeFilter: ["hidden", "disabled"],
  });
  dropInterruptedTyping(root);
}

/** After the field in use has gone, keys do nothing until Tab, Escape or a click. */
function dropInterruptedTyping(root: ShadowRoot): void {
  let field: Element | undefined;
  const onKeyDown = (event: KeyboardEvent) => {
    const target = event.target as Element;
    if (target.matches(FIELD)) field = target;
    const isSubmitted = event.key === "Enter" && target === field && !target.matches(REASON_FIELD);
    if (isSubmitted || event.key === "Tab" || event.key === "Escape") field = undefined;
    const isForBrowser = event.ctrlKey || event.metaKey || /^F\d+$/.test(event.key);
    if (!field || isUsable(field) || target.matches(CONTROL) || isForBrowser) return;
    event.preventDefault();
    event.stopPropagation();
  };
  root.addEventListener("keydown", (event) => onKeyDown(event as KeyboardEvent), { capture: true });
  root.addEventListener("pointerdown", () => (field = undefined), { capture: true });
  root.addEventListener("focusin", (event) => {
    const target = event.target as Element;
    if (target.matches(FIELD)) field = target;
    else if (field && isUsable(field)) field = undefined;
  });
}
