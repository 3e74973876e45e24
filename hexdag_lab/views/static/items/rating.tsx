// Rates an opened case. Each change is saved at once. The server's side is views/model/case_rating.py.

import { useRef, useState } from "preact/hooks";
import type { DoRate, ItemField, OpenedCase, RatedPartData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { Change } from "./fields.tsx";

type Texts = Record<string, string>;
/** Null strikes out a call. Returns whether that was saved. */
type Correct = (texts: Texts | null) => Promise<boolean>;

/** The keys g and b press their buttons, unless the user is typing. */
export function rateByKey(event: KeyboardEvent, table: HTMLElement | null) {
  if (!["g", "b"].includes(event.key) || event.ctrlKey || event.metaKey || event.altKey || event.repeat) return;
  if ((event.target as HTMLElement).matches("input, textarea, select")) return;
  event.preventDefault();
  table?.querySelector<HTMLElement>(`[aria-keyshortcuts=${event.key}]`)?.click();
}

type Props = { of: OpenedCase; item: ItemField[]; acts: Acts | undefined; next: () => void };

export function CaseRating({ of, item, acts, next }: Props) {
  const { rating } = of;
  const { said, say, send } = useAction(acts ?? (() => Promise.resolve("")));
  const [typed, setTyped] = useState<string>();
  const input = useRef<HTMLInputElement>(null);
  const isUnsaved = useRef(false);
  const sent = useRef<DoRate["value"]>(null); // a quick Enter comes before the server has shown the rating
  const saving = useRef(Promise.resolve(""));
  const rate = async (value: DoRate["value"], more: Pick<DoRate, "part" | "texts"> = {}) => {
    const note = value && typed !== undefined ? { note: typed } : {};
    sent.current = value;
    isUnsaved.current = false;
    // The server runs actions side by side, so an earlier rating could overwrite this one.
    saving.current = saving.current.then(() => send({ act: "rate", key: of.key, value, ...note, ...more }));
    return !(await saving.current);
  };
  const finish = async (value: DoRate["value"]) => {
    if (!value) say("Choose Good or Bad first.");
    else if (await rate(value)) next();
  };
  const rateBad = () => {
    input.current?.focus();
    void rate("bad");
  };
  const correct = async (part: string, texts: Texts | null) => {
    const isSaved = await rate("bad", { part, texts });
    if (isSaved) input.current?.focus({ preventScroll: true });
    return isSaved;
  };
  const keepNote = ({ relatedTarget }: FocusEvent) => {
    const value = sent.current ?? rating.value;
    const staysHere = relatedTarget instanceof Element && relatedTarget.closest(".rating-bar");
    if (value && isUnsaved.current && !staysHere) void rate(value);
  };
  return (
    <div class="case-rating" role="group" aria-label="Rating">
      {of.checks.map(({ text, passed }) => (
        <p class={passed === false ? "bad" : "dim"}>{text}</p>
      ))}
      {acts && rating.is_offered && (
        <p class="warn">A call was corrected or rejected. Rate this case bad, and proposals are tested against that.</p>
      )}
      {rating.value && (
        <p>
          Rated <b data-mark={rating.value === "good" ? "✓" : "✕"}>{rating.value}</b> by {rating.by}
          {rating.note && `: ${rating.note}`} {acts && <Link text="Remove the rating" act={() => rate(null)} />}
        </p>
      )}
      {rating.parts.map((part) => (
        <Part key={part.id} of={part} item={item} correct={acts && ((texts) => correct(part.id, texts))} />
      ))}
      {acts && (
        <div class="rating-bar">
          <button type="button" aria-keyshortcuts="g" onClick={() => void finish("good")}>
            Good (g)
          </button>
          <button type="button" aria-keyshortcuts="b" data-mark="✕" onClick={rateBad}>
            Bad (b)
          </button>
          <input
            ref={input}
            aria-label="Note"
            placeholder="Note, then Enter"
            value={typed ?? rating.note}
            onInput={(event) => {
              isUnsaved.current = true;
              setTyped(event.currentTarget.value);
            }}
            onKeyDown={(event) => isEnter(event) && void finish(sent.current ?? rating.value)}
            onBlur={keepNote}
          />
          <Said text={said} />
        </div>
      )}
    </div>
  );
}

const isEnter = (event: KeyboardEvent) => event.key === "Enter" && !event.shiftKey && !event.isComposing;

function Link({ text, act }: { text: string; act: () => unknown }) {
  return (
    <button type="button" class="link" onClick={act}>
      {text}
    </button>
  );
}

function remarkOn({ is_struck, stage, fields }: RatedPartData) {
  if (is_struck) return stage ? "Should not have happened" : "Should not be called";
  if (!stage) return "Should have been called";
  return fields.some(({ expected }) => expected !== null) ? "Corrected" : "";
}

function Part({ of, item, correct }: { of: RatedPartData; item: ItemField[]; correct: Correct | undefined }) {
  const [isEdited, setEdited] = useState(false);
  const remark = remarkOn(of);
  // A long value is cut off, so corrections come first, and what a stage only hands on is left out.
  const corrected = of.fields.filter(({ expected }) => expected !== null);
  const own = of.fields.filter(({ name, text }) => !item.some((given) => given.name === name && given.text === text));
  const fields = [...new Set([...corrected, ...(of.tool || own.length === 0 ? of.fields : own)])];
  return (
    <div class="rated-part" role="group" aria-label={of.tool ? `Call of ${of.tool}` : `Result of ${of.stage}`}>
      <span class="dim">{of.stage}</span>
      <div>
        <div class="rated-values" data-struck={of.is_struck}>
          {of.tool && <b>{of.tool} </b>}
          {fields.map(({ name, text, expected }) => (
            <>
              {name && <span class="dim">{name}=</span>}
              <Change text={expected ?? text} before={expected === null || expected === text ? null : text} />{" "}
            </>
          ))}
        </div>
        {correct && isEdited ? (
          <Editor of={of} correct={correct} close={() => setEdited(false)} />
        ) : (
          <div class="rated-links">
            {remark && <span class="dim">{remark}</span>}
            {correct && <Link text={remark ? "Change this rating" : "Correct"} act={() => setEdited(true)} />}
            {correct && of.tool && !of.is_struck && <Link text="Strike out" act={() => correct(null)} />}
          </div>
        )}
      </div>
    </div>
  );
}

const focusFirst = (box: HTMLElement | null) => box?.querySelector<HTMLElement>(":enabled")?.focus();

function Editor({ of, correct, close }: { of: RatedPartData; correct: Correct; close: () => void }) {
  const [texts, setTexts] = useState(Object.fromEntries(of.fields.map((one) => [one.name, one.expected ?? one.text])));
  const save = async (saved: Texts) => {
    if (await correct(saved)) close();
  };
  const onKey = (event: KeyboardEvent) => {
    if (event.key === "Escape") close();
    if (!isEnter(event)) return;
    event.preventDefault();
    void save(texts);
  };
  return (
    <div class="rated-editor" ref={focusFirst}>
      {of.fields.map(({ name, is_editable }) => (
        <label>
          <span class="dim">{name || "result"}</span>
          <textarea
            rows={1}
            placeholder="no value"
            disabled={!is_editable}
            value={texts[name]}
            onInput={(event) => setTexts({ ...texts, [name]: event.currentTarget.value })}
            onKeyDown={onKey}
          />
        </label>
      ))}
      <div class="rated-links">
        {of.fields.length > 0 && <Link text="Save the correction" act={() => save(texts)} />}
        {remarkOn(of) && <Link text="It was right" act={() => save({})} />}
        <Link text="Cancel" act={close} />
      </div>
    </div>
  );
}
