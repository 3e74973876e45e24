// The headings above a graph's waves. They are text, not paint, so they stay legible and in sight at any zoom.

/** @typedef {{ number: number, x: number, w: number }} Band The place of a wave in the scene. */

export const LABEL_HEIGHT = 20;
const MIN_DISTANCE = 72; // pixels between two headings; where waves are narrower, only some get one
const STYLE = `position:absolute;top:0;transform:translateX(-50%);white-space:nowrap;
  font:600 12px/${LABEL_HEIGHT}px system-ui,sans-serif`;

export class WaveLabels {
  /** @param {HTMLElement} parent */
  constructor(parent) {
    this.row = document.createElement("div");
    this.row.className = "wave-labels";
    this.row.style.cssText = `position:absolute;inset:0 0 auto;height:${LABEL_HEIGHT}px;overflow:hidden;pointer-events:none`;
    parent.append(this.row);
  }

  /**
   * @param {Band[]} bands from left to right
   * @param {{ x: number, zoom: number }} view
   * @param {{ dim: string }} colours
   */
  show(bands, view, colours) {
    const width = this.row.clientWidth;
    const labels = [];
    let last = -Infinity;
    for (const { number, x, w } of bands) {
      const left = Math.max(0, x * view.zoom + view.x);
      const right = Math.min(width, (x + w) * view.zoom + view.x);
      const middle = (left + right) / 2;
      const fits = middle >= MIN_DISTANCE / 3 && middle <= width - MIN_DISTANCE / 3;
      if (right <= left || !fits || middle - last < MIN_DISTANCE) continue;
      last = middle;
      const label = document.createElement("span");
      label.textContent = `Wave ${number}`;
      label.style.cssText = `${STYLE};left:${middle}px;color:${colours.dim}`;
      labels.push(label);
    }
    this.row.replaceChildren(...labels);
  }
}
