// The group of an opened case as one thread. The server's side is views/model/group_thread.py.

import { useLayoutEffect, useRef } from "preact/hooks";
import type { GroupThread, ThreadEntry } from "../messages.d.ts";

const DAY_AND_TIME = { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" } as const;

const timeOf = (seconds: number) => new Date(seconds * 1000).toLocaleString([], DAY_AND_TIME);

type Props = { of: GroupThread; opened: number; open: (position: number) => void };

export function Thread({ of, opened, open }: Props) {
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => {
    list.current?.scrollTo({ top: list.current.scrollHeight });
  }, [of.entries.length]);
  return (
    <details class="group-thread" open>
      <summary>
        Thread of <b>{of.group}</b>
      </summary>
      <ol ref={list} tabIndex={0} aria-label={`Thread of ${of.group}`}>
        {of.is_cut && <li class="dim">This is the latest part. A search for the group finds its earlier cases.</li>}
        {of.entries.map((entry) => (
          <Entry of={entry} opened={opened} open={open} />
        ))}
      </ol>
    </details>
  );
}

function Entry({ of, opened, open }: Omit<Props, "of"> & { of: ThreadEntry }) {
  const isMessage = of.kind === "message";
  const text = of.until === null ? of.text : `${of.text} until ${timeOf(of.until)}`;
  return (
    <li data-kind={of.kind} data-attention={of.needs_attention} aria-current={isMessage && of.position === opened}>
      {isMessage ? (
        <button type="button" class="link" title={`Open case ${of.key}`} onClick={() => open(of.position)}>
          {timeOf(of.at)}
        </button>
      ) : (
        <b title={timeOf(of.at)}>{of.stage}</b>
      )}
      <div>
        {of.kind === "action" ? <code>{text}</code> : text} <span class="dim">{of.note}</span>
      </div>
    </li>
  );
}
