// Python as code: highlighted, whole, and wrapped instead of scrolled sideways.

import { useMemo } from "preact/hooks";
import { highlighted } from "../review/syntax.ts";

export function PythonCode({ code }: { code: string }) {
  const lines = useMemo(() => {
    const texts = code.trimEnd().split("\n");
    const tokens = highlighted(texts);
    return texts.map((text, k) => {
      let end = 0;
      const parts = (tokens[k] ?? []).map(({ span, kind }) => {
        const before = text.slice(end, span[0]);
        end = span[1];
        return [before, <span class={`py-${kind}`}>{text.slice(...span)}</span>];
      });
      return [k > 0 && "\n", parts, text.slice(end)];
    });
  }, [code]);
  return (
    <pre class="python" dir="ltr">
      {lines}
    </pre>
  );
}
