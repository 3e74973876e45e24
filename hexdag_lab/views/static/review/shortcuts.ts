// JupyterLab cannot see a text field in a shadow root, so it would take the keys that are typed there for its own.

/** Turns JupyterLab's shortcuts off within an element's shadow root, apart from the one that saves. */
export function suppressShortcuts(element: HTMLElement): void {
  element.dataset.lmSuppressShortcuts = "true";
  element.addEventListener("keydown", passOnSave);
  // JupyterLab cancels each line break in a cell, so that Enter would send no form.
  element.shadowRoot?.addEventListener("beforeinput", (event) => event.stopPropagation());
}

function passOnSave(this: HTMLElement, event: KeyboardEvent): void {
  if (event.key !== "s" || !(event.ctrlKey || event.metaKey) || !this.parentElement) return;
  event.stopPropagation();
  const copy = new KeyboardEvent("keydown", event);
  this.parentElement.dispatchEvent(copy);
  if (copy.defaultPrevented) event.preventDefault();
}
