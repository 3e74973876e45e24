// Every button that decides. A click or a key that was meant for something else must not press it.

import type { ButtonHTMLAttributes } from "preact";
import { useLayoutEffect, useReducer, useRef } from "preact/hooks";
import { parkFocus } from "./focus.ts";
import { checkPlacesBeforePaint, watchPlace } from "./places.ts";

type Props = Omit<ButtonHTMLAttributes<HTMLButtonElement>, "onClick" | "disabled" | "ref"> & {
  /** Names all that a press decides, such as a proposal in the revision that is shown. */
  about: string;
  onClick: () => unknown;
  disabled?: boolean;
  /** For a press that only leads to a confirmation. */
  keepsFocus?: boolean;
};

const REST_MS = 700;

/** It rests when it is new, means something new or takes another's place, until it has had no click for 0.7 s. */
export function DecidingButton({ about, onClick, disabled = false, keepsFocus = false, ...attributes }: Props) {
  const button = useRef<HTMLButtonElement>(null);
  const rest = useRest(`${about} ${disabled}`);
  useLayoutEffect(() => (button.current ? watchPlace(button.current, rest.begin) : undefined), []);
  useLayoutEffect(checkPlacesBeforePaint);
  useLayoutEffect(() => {
    if (button.current?.matches(":focus")) passFocusOn(button.current);
  }, [about]);
  const press = (event: MouseEvent) => {
    event.preventDefault(); // it may be the button of a form
    const isAllowed = !rest.isOn() && event.detail < 2; // the first half of a double click may have met something else
    if (!isAllowed) return rest.begin();
    if (keepsFocus) rest.begin();
    else if (button.current) passFocusOn(button.current);
    return void onClick();
  };
  return (
    <button
      type="button"
      {...attributes}
      ref={button}
      data-decides
      disabled={disabled}
      // Unlike `disabled`, this lets it hear clicks, and Tab does not skip to the button of another card.
      aria-disabled={rest.isOn() || undefined}
      onPointerDown={() => rest.isOn() && rest.begin()}
      // With the focus from a click that it has ignored, the next typed space would press it.
      onMouseDown={(event) => event.preventDefault()}
      onClick={press}
    />
  );
}

/** A rest begins by itself whenever `meaning` changes. */
function useRest(meaning: string) {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  const state = useRef({ meaning, isOn: true, timer: undefined as ReturnType<typeof setTimeout> | undefined }).current;
  const set = (isOn: boolean) => {
    if (state.isOn !== isOn) redraw(undefined);
    state.isOn = isOn;
  };
  const begin = () => {
    clearTimeout(state.timer);
    state.timer = setTimeout(() => set(false), REST_MS);
    set(true);
  };
  if (state.meaning !== meaning) Object.assign(state, { meaning, isOn: true });
  useLayoutEffect(() => {
    begin();
    return () => clearTimeout(state.timer);
  }, [meaning]);
  return { begin, isOn: () => state.isOn };
}

/** The card takes the focus, so that Tab goes on from there. */
function passFocusOn(button: HTMLElement): void {
  const card = button.parentElement?.closest<HTMLElement>("[tabindex]") ?? button.parentElement;
  if (card) parkFocus(card);
  button.blur();
}
