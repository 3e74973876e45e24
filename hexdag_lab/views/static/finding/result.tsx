// A result at full height: texts, numbers, tables and pictures, side by side where there is room.

import { useContext, useState } from "preact/hooks";
import { Channel } from "../conversation/channel.ts";
import type { ResultPart, ResultTable } from "../messages.d.ts";
import { Chart } from "../node/charts.tsx";
import type { ChartData } from "../node/data.d.ts";
import { Link, Said } from "../review/controls.tsx";
import { Markdown } from "../text/markdown.tsx";
import { withMarks } from "../text/unsupported.tsx";
import { download } from "../workbench/download.ts";

/** `name` is for saved files. In a comparison, `sides` names this result and the earlier one, as in "answer 2". */
type Props = {
  parts: ResultPart[];
  name?: string;
  sides?: [later: string, earlier: string] | undefined;
  /** The result is what an option would give, so the one that it is compared with is not in the past. */
  isPreview?: boolean;
  /** The numbers of a memo that are in no result. */
  unsupported?: string[];
};
type PartProps = Omit<Props, "parts"> & { part: ResultPart };

const SHORT_TEXT = 80; // characters of a text that stands beside other parts
const SHORT_WORD = 24; // characters of a named text, such as a winner, that is as large as a number

export function Result({ parts, ...rest }: Props) {
  if (!parts.length) return null;
  return (
    <div class="hx-result">
      {parts.map((part, place) => (
        <Part key={place} part={part} {...rest} />
      ))}
    </div>
  );
}

function Part(props: PartProps) {
  const { part, sides, isPreview } = props;
  const isShort = part.kind === "text" && part.text.length <= SHORT_TEXT && !part.text.includes("\n");
  const isWord = isShort && Boolean(part.name) && part.text.length <= SHORT_WORD;
  const since = sides && !isPreview && part.change === "has changed" ? ` since ${sides[1]}` : "";
  return (
    <div class={`result-part is-${isWord ? "word" : isShort ? "short" : part.kind}`}>
      {((part.name && part.has_heading !== false) || part.change) && (
        <p class="part-name">
          {part.name && <b dir="auto">{part.name}</b>} {part.change && <span>{part.change + since}</span>}
        </p>
      )}
      <Body {...props} />
    </div>
  );
}

function Body({ part, name = "result", sides = ["now", "earlier"], isPreview, unsupported = [] }: PartProps) {
  const was = isPreview ? "now" : "was";
  const file = [name, part.name].filter(Boolean).join("-");
  if (part.table) return <Sheet part={part} table={part.table} file={file} was={was} />;
  if (part.picture) return <Pictures part={part} picture={part.picture} file={file} sides={sides} />;
  if (part.kind === "chart") return <Chart text={part.text} chart={part.chart as ChartData} />;
  if (part.kind === "remark") return <p class="dim">{part.text}</p>;
  if (part.kind === "number") {
    return (
      <p class="part-number">
        {part.text} {part.earlier && <small>{`${was} ${part.earlier}`}</small>}
      </p>
    );
  }
  const show = (text: string) => {
    if (part.kind === "markdown") return <Markdown text={text} unsupported={unsupported} />;
    const pieces = withMarks(text, unsupported);
    return text.includes("\n") ? <pre dir="auto">{pieces}</pre> : <p dir="auto">{pieces}</p>;
  };
  return (
    <>
      {show(part.text)}
      {part.earlier && (
        <details>
          <summary class="dim">{isPreview ? "The present text" : `Text of ${sides[1]}`}</summary>
          {show(part.earlier)}
        </details>
      )}
    </>
  );
}

type PictureProps = {
  part: ResultPart;
  picture: string;
  file: string;
  sides: [string, string];
};

function Pictures({ part, picture, file, sides }: PictureProps) {
  const save = () => {
    const bytes = Uint8Array.from(atob(picture.slice(picture.indexOf(",") + 1)), (char) => char.charCodeAt(0));
    download(new Blob([bytes], { type: "image/png" }), `${file}.png`);
  };
  return (
    <div class="part-pictures">
      <figure>
        <img alt={part.name || part.text} src={picture} />
        <figcaption class="part-foot">
          {part.earlier && <b>{sides[0]}</b>} <Link act={save}>Save picture</Link>
        </figcaption>
      </figure>
      {part.earlier && (
        <figure class="is-earlier">
          <img alt={`${part.name || part.text}, ${sides[1]}`} src={part.earlier} />
          <figcaption class="part-foot">{sides[1]}</figcaption>
        </figure>
      )}
    </div>
  );
}

type SheetProps = {
  part: ResultPart;
  table: ResultTable;
  file: string;
  /** The word before a cell's other value. */
  was: string;
};

function Sheet({ part, table, file, was }: SheetProps) {
  const { heads, labels, numeric, rows } = table;
  const earlier = new Map(table.was?.map(([row, column, text]) => [`${row} ${column}`, text]));
  const look = (column: number) => (numeric[column] ? { class: "number" } : { dir: "auto" as const });
  const cell = (text: string, row: number, column: number) => {
    const other = earlier.get(`${row} ${column}`);
    const Tag = column < labels ? "th" : "td";
    return (
      <Tag
        scope={column < labels ? "row" : undefined}
        data-changed={other !== undefined || undefined}
        {...look(column)}
      >
        {text}
        {other !== undefined && <small>{`${was} ${other || "empty"}`}</small>}
      </Tag>
    );
  };
  return (
    <>
      <div class="part-table" tabIndex={0} role="group" aria-label={`${part.name || "Table"}, ${part.text}`}>
        <table>
          {heads.some(Boolean) && (
            <thead>
              <tr>{heads.map((head, column) => (head ? <th {...look(column)}>{head}</th> : <td />))}</tr>
            </thead>
          )}
          <tbody>
            {rows.map((cells, row) => (
              <tr data-changed={table.new_rows?.includes(row) || undefined}>
                {cells.map((text, column) => cell(text, row, column))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <TableFoot part={part} file={file} />
    </>
  );
}

/** The size of a table, and the button that saves all of it. A page without a server has only small files. */
function TableFoot({ part: { text, table, address }, file }: { part: ResultPart; file: string }) {
  const bench = useContext(Channel);
  const [isBusy, setBusy] = useState(false);
  const [refusal, setRefusal] = useState("");
  const saveText = (csv: string) => download(new Blob([csv], { type: "text/csv" }), `${file}.csv`);
  const save = async () => {
    if (table?.csv) return saveText(table.csv);
    if (!bench || !address || isBusy) return;
    setBusy(true);
    const answer = await bench.acts({ t: "table_file", address }).finally(() => setBusy(false));
    setRefusal(typeof answer === "string" ? answer : "");
    if (typeof answer !== "string") saveText(answer.csv);
  };
  return (
    <>
      <p class="part-foot">
        <span>{text}</span>
        {(table?.csv ?? (bench && address)) && (
          <Link act={() => void save()}>{isBusy ? "Writing the file …" : "Save as CSV"}</Link>
        )}
      </p>
      <Said text={refusal} />
    </>
  );
}
