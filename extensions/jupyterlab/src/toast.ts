// The message for a new decision. JupyterLab shows it in the lower right corner, where a cell's buttons may be.

import { Notification } from "@jupyterlab/apputils";

const SHOWN_MS = 15_000;
const INTERVAL_MS = 200;
const CORNER = { width: 400, height: 160 }; // pixels that one message takes at most

/** The message goes early once its decision no longer `waits`, or would cover a button that decides. */
export function toast(text: string, review: () => void, waits: () => boolean): void {
  if (hasButtonInCorner()) return;
  const actions = [{ label: "Review", displayType: "accent" as const, callback: review }];
  const id = Notification.info(text, { autoClose: SHOWN_MS, actions });
  const timer = setInterval(() => {
    if (waits() && !hasButtonInCorner()) return;
    Notification.dismiss(id);
    clearInterval(timer);
  }, INTERVAL_MS);
  setTimeout(() => clearInterval(timer), SHOWN_MS);
}

function hasButtonInCorner(): boolean {
  const stack = document.querySelector(".Toastify__toast-container")?.getBoundingClientRect();
  const top = Math.min(innerHeight - CORNER.height, stack?.top ?? Infinity);
  const views = [...document.querySelectorAll(".jp-OutputArea [data-lm-suppress-shortcuts]")];
  const buttons = views.flatMap((view) => [...(view.shadowRoot?.querySelectorAll("[data-decides]") ?? [])]);
  const boxes = buttons.map((button) => button.getBoundingClientRect());
  return boxes.some((box) => box.right > innerWidth - CORNER.width && box.bottom > top && box.top < innerHeight);
}
