// A sticky footer only knows the nearest box that scrolls. In a notebook, the cell and the window cut that box off.

import { useEffect, useRef } from "preact/hooks";

const THRESHOLDS = Array.from({ length: 101 }, (_, percent) => percent / 100);

export function scrollerOf(element: Element): Element | null {
  const parent = element.parentElement;
  return parent && getComputedStyle(parent).overflowY === "visible" ? scrollerOf(parent) : parent;
}

/** Returns the ref of a card. Its footers are lifted by as much as is cut off. */
export function useButtonsInSight() {
  const ref = useRef<HTMLElement>(null);
  useEffect(() => {
    const card = ref.current;
    if (!card) return undefined;
    const lift = ({ target, isIntersecting, boundingClientRect, intersectionRect }: IntersectionObserverEntry) => {
      const hidden = isIntersecting ? boundingClientRect.bottom - intersectionRect.bottom : 0;
      const padding = parseFloat(getComputedStyle(target).paddingBottom);
      card.style.setProperty("--sticky-bottom", `${Math.floor(hidden - padding)}px`);
    };
    const sight = new IntersectionObserver((entries) => entries.forEach(lift), { threshold: THRESHOLDS });
    const measure = () => {
      const scroller = scrollerOf(card);
      sight.disconnect();
      if (scroller) sight.observe(scroller);
    };
    const size = new ResizeObserver(measure);
    size.observe(card);
    addEventListener("scroll", measure, true);
    return () => {
      sight.disconnect();
      size.disconnect();
      removeEventListener("scroll", measure, true);
    };
  }, []);
  return ref;
}
