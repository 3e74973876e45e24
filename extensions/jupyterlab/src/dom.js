/* Creates elements from data. Text is never parsed as markup, because agents may have written it. */

/** el('button.primary', {title: 'x', onclick: f}, 'text', child) */
export function el(tag, properties = {}, ...children) {
  const [name, ...classes] = tag.split('.');
  const found = Object.assign(document.createElement(name), properties);
  found.classList.add(...classes);
  found.append(...children.filter(child => child !== null && child !== ''));
  return found;
}

/** Sets the children of `parent`. Those that are already in place are not touched, so that typed text is kept. */
export function place(parent, children) {
  children.forEach((child, at) => {
    if (parent.children[at] !== child) parent.insertBefore(child, parent.children[at] ?? null);
  });
  while (parent.children.length > children.length) parent.lastElementChild.remove();
}

/** Keeps one part for each key. New items get `make(item)`, all get `part.update(item)`, and missing ones are dropped. */
export class Kept {
  constructor(make) {
    this.make = make;
    this.parts = new Map();
  }

  of(items, key) {
    const before = this.parts;
    this.parts = new Map();
    for (const item of items) {
      const part = before.get(key(item)) ?? this.make(item);
      part.update(item);
      this.parts.set(key(item), part);
    }
    return [...this.parts.values()].map(part => part.node);
  }
}
