// Hooks that the card, the diff and the board share.

import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { CardActs } from "../pages/actions.d.ts";

/** Returns a function that sends an action and gives its error, whether one is on its way, and the last answer. */
export function useAction(acts: CardActs) {
  const [{ said, failed }, setAnswer] = useState({ said: "", failed: false });
  const [busy, setBusy] = useState(false);
  const say = (error: string) => setAnswer({ said: error, failed: Boolean(error) });
  /** `success` is said if the action works, and the server has nothing to add. */
  const send = async (action: Parameters<CardActs>[0], success = "") => {
    setBusy(true);
    try {
      const answer = await acts(action);
      const [error, remark] = typeof answer === "string" ? [answer, success] : ["", answer.remark];
      setAnswer({ said: error || remark, failed: Boolean(error) });
      return error;
    } finally {
      setBusy(false);
    }
  };
  return { said, failed, say, busy, send };
}

/** Returns the size of an element; undefined before it is first measured. */
export function useSize(ref: RefObject<Element | null>): { width: number; height: number } | undefined {
  const [size, setSize] = useState<{ width: number; height: number }>();
  useLayoutEffect(() => {
    const element = ref.current;
    if (!element) return undefined;
    const measure = () => {
      const { clientWidth: width, clientHeight: height } = element;
      setSize((old) => (old?.width === width && old.height === height ? old : { width, height }));
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, []);
  return size;
}

/** Returns whether an element has been in sight. */
export function useSeen(ref: RefObject<Element | null>, from = false): boolean {
  const [seen, setSeen] = useState(from);
  useEffect(() => {
    if (seen || !ref.current) return undefined;
    const observer = new IntersectionObserver((entries) => entries.some((one) => one.isIntersecting) && setSeen(true));
    observer.observe(ref.current);
    return () => observer.disconnect();
  }, [seen]);
  return seen;
}
