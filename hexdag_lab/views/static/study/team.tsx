// The team of a study: a lane for each member, with its experiments, notes and flags.

import { useState } from "preact/hooks";
import type { LaneData, StudyHead, TeamData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Link } from "../review/controls.tsx";
import { counted } from "../review/numbers.ts";
import type { Entry } from "./ledger.ts";

type Props = {
  head: StudyHead;
  team: TeamData;
  entries: Entry[];
  selected: string;
  busy: boolean;
  select: (id: string) => void;
  send: (action: Parameters<Acts>[0]) => unknown;
};

const MAX_TEXT_LENGTH = 1000; // as in core/machine/studies/team.py

export function Team(props: Props) {
  const { head, team } = props;
  const hasWords = team.lanes.some(({ notes, flags }) => notes.length + flags.length > 0);
  return (
    <details class="team" open={hasWords || team.lanes.length > 1}>
      <summary>Team{hasWords && <span class="dim"> · notes and flags are their authors' words</span>}</summary>
      <div class="team-lanes">
        {team.lanes.map((lane) => (
          <Lane key={lane.name} lane={lane} {...props} />
        ))}
        {team.earlier_notes.length > 0 && (
          <section tabIndex={0} aria-label="Earlier studies">
            <b>Earlier studies</b>
            {team.earlier_notes.map(({ by, text }) => (
              <p key={by + text}>
                {by}: <q>{text}</q>
              </p>
            ))}
          </section>
        )}
      </div>
      <div class="team-actions">
        {head.may_discard && <Speak {...props} />}
        {team.may_invite && <Invite {...props} />}
      </div>
    </details>
  );
}

function Lane({ lane, head, entries, select, send }: Props & { lane: LaneData }) {
  const own = entries.filter(({ by, number }) => number > 0 && by === lane.name);
  const leads = own.some(({ id }) => id === head.best);
  const facts = [counted(own.length, "experiment"), leads && "leads", lane.status, `weight ${lane.trust}`];
  return (
    <section tabIndex={0} aria-label={lane.name}>
      <b>{lane.name}</b> <span class="dim">{facts.filter(Boolean).join(" · ")}</span>
      {lane.flags.map(({ experiment, reason, is_set_aside, is_overruled, may_unflag, may_overrule }) => (
        <p key={experiment}>
          <span class="warn">Flagged</span> <Link act={() => select(experiment)}>{experiment}</Link>
          {is_overruled ? " (overruled)" : is_set_aside && " (set aside)"}: <q>{reason}</q>{" "}
          {!is_overruled && (may_unflag || may_overrule) && (
            <Link act={() => send({ act: "unflag_experiment", study: head.id, experiment })}>
              {may_unflag ? "Unflag" : "Overrule all its flags"}
            </Link>
          )}
        </p>
      ))}
      {lane.notes.map((text) => (
        <p key={text}>
          <q>{text}</q>
        </p>
      ))}
    </section>
  );
}

function Speak({ head, selected, busy, send }: Props) {
  const [text, setText] = useState("");
  const disabled = busy || !text.trim();
  const say: Props["send"] = (action) => {
    setText("");
    return send(action);
  };
  const flag = () => say({ act: "flag_experiment", study: head.id, experiment: selected, reason: text });
  return (
    <>
      <input
        aria-label="A note, or the reason for a flag"
        placeholder="A note, or the reason for a flag"
        maxLength={MAX_TEXT_LENGTH}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <button type="button" disabled={disabled} onClick={() => say({ act: "write_note", study: head.id, text })}>
        Add note
      </button>
      {selected !== "baseline" && (
        <button type="button" disabled={disabled} onClick={flag}>
          Flag {selected}
        </button>
      )}
    </>
  );
}

function Invite({ head, team, busy, send }: Props) {
  const [chosen, choose] = useState("");
  const agent = team.candidates.includes(chosen) ? chosen : team.candidates[0];
  if (!agent)
    return (
      <span class="dim">
        Invite an agent: <code>hexdag-lab invite {head.id} NAME</code>
      </span>
    );
  return (
    <>
      <select aria-label="Who joins" value={agent} onChange={(event) => choose(event.currentTarget.value)}>
        {team.candidates.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <button type="button" disabled={busy} onClick={() => send({ act: "invite_agent", study: head.id, agent })}>
        Invite
      </button>
    </>
  );
}
