/* The side bar: the runs, open proposals and questions of each lab on this machine. The cards are those of the dashboard. */

import { html, render } from 'htm/preact';
import { Card } from '../../../hexdag_lab/views/static/review/card.tsx';
import findingStyle from '!../../../hexdag_lab/views/static/finding/finding.css?url';
import answerStyle from '!../../../hexdag_lab/views/static/review/answer_card.css?url';
import baseStyle from '!../../../hexdag_lab/views/static/review/base.css?url';
import cardStyle from '!../../../hexdag_lab/views/static/review/card.css?url';
import testStyle from '!../../../hexdag_lab/views/static/review/case_test.css?url';
import diffStyle from '!../../../hexdag_lab/views/static/review/diff.css?url';
import toolStyle from '!../../../hexdag_lab/views/static/review/tool_calls.css?url';
import tableStyle from '!../../../hexdag_lab/views/static/table/table.css?url';
import markdownStyle from '!../../../hexdag_lab/views/static/text/markdown.css?url';
import wordStyle from '!../../../hexdag_lab/views/static/text/word_diff.css?url';
import { keepFocus } from '../../../hexdag_lab/views/static/review/focus.ts';
import { Host } from '../../../hexdag_lab/views/static/review/host.ts';
import { NoticeBar, WithNotices } from '../../../hexdag_lab/views/static/review/notices.tsx';
import { counted } from '../../../hexdag_lab/views/static/review/numbers.ts';
import { Questions } from '../../../hexdag_lab/views/static/review/question.tsx';
import { followTheme } from '../../../hexdag_lab/views/static/review/theme.ts';
import { joined, keyOf } from '../../../hexdag_lab/views/static/review/tool_calls.tsx';
import { el, Kept, place } from './dom.js';
import { titleOf } from './news.ts';

const SHAPES = { RUNNING: '▶', PAUSED: '⏸', SUCCEEDED: '✓', FAILED: '✕', CANCELLED: '∅' };
const LATEST = 8; // number of finished runs to show for each lab
const VERBS = { approve: 'approved', reject: 'rejected', request_changes: 'asked for changes to', 'it was done': 'marked as done' };
const HOST = { namesRuns: true };

/** `acts`: vote(lab, card, choice, reason), withdraw(lab, id, reason), act(lab, message), dashboard(lab), invite(lab). `style`: the address of the cards' stylesheet. */
export function sidebar(acts, style) {
  const said = el('div.hexdag-said', { role: 'status' }, 'looking for labs …');
  const list = el('div');
  const node = el('div.hexdag-sidebar', {}, said, list);
  const labs = new Kept(lab => labView(lab, acts, style));

  return {
    node,
    reveal(proposal) {
      const found = [...labs.parts.values()].map(lab => lab.card(proposal)).find(Boolean);
      found?.scrollIntoView({ block: 'center' });
      found?.focus();
    },
    update(state, error) {
      if (state === null) {
        said.textContent = `the Jupyter server does not answer: ${error.message}; trying again`;
        return;
      }
      said.textContent = state.labs.length ? '' : 'No lab is open here. Open one with hx.Lab() in a notebook. A lab with store="memory://" can only be seen in its own cells.';
      place(list, labs.of(state.labs, lab => lab.id));
    }
  };
}

function labView(first, acts, style) {
  const title = el('h2');
  const problem = el('div.hexdag-fails', { role: 'alert' });
  const runs = el('ul.hexdag-runs', { tabIndex: 0, ariaLabel: 'Runs' });
  const open = el('button.jp-mod-styled', { type: 'button', onclick: () => acts.dashboard(first.id) }, 'Dashboard');
  const invite = el('button.jp-mod-styled', { type: 'button', onclick: () => acts.invite(first.id) }, 'Invite an agent');
  const waiting = cards(first.id, acts, style);
  return {
    node: el('section.hexdag-lab', {}, el('header', {}, title, open, invite), problem, runs, waiting.node),
    card: waiting.card,
    update(lab) {
      title.textContent = lab.name;
      title.title = lab.where;
      problem.textContent = lab.problem ?? '';
      waiting.show([...lab.inbox, ...lab.expired.filter(card => card.may_vote)], lab.questions);
      const active = lab.runs.filter(run => run.open || (run.led && goesOn(run)));
      const others = lab.runs.filter(run => !active.includes(run)).slice(-LATEST);
      runs.replaceChildren(...[...others, ...active].reverse().map(runView));
    }
  };
}

/** The cards stand in a shadow root, so that JupyterLab's styles do not get in. */
function cards(lab, acts, style) {
  const node = el('div'), root = node.attachShadow({ mode: 'open' }), box = el('div.wb');
  root.append(...[style, baseStyle, tableStyle, diffStyle, cardStyle, testStyle, toolStyle, wordStyle, markdownStyle, findingStyle, answerStyle].map(href => el('link', { rel: 'stylesheet', href })), box);
  followTheme(node, box);
  keepFocus(root);
  const cast = async (...ballot) => {
    try {
      const answer = await acts.vote(lab, ...ballot);
      return answer.answer ? { remark: answer.answer } : '';
    } catch (error) {
      return error.message;
    }
  };
  const voteOnCalls = async ({ proposals, choice, reason, edits, for_all }) => {
    const answers = [];
    for (const [id, seen] of proposals) answers.push(await cast({ id, seen }, choice, reason, { in_bulk: proposals.length > 1, edits, for_all }));
    return answers.find(answer => answer && !answer.remark) ?? answers.find(Boolean) ?? '';
  };
  const act = message => acts.act(lab, message).then(done => (done.ok ? { remark: done.text } : done.text), error => error.message);
  const vote = card => async message => {
    if (message.act === 'vote_all') return voteOnCalls(message);
    if (message.act === 'withdraw') return acts.withdraw(lab, card.id, message.reason).then(() => '', error => error.message);
    if (message.act !== 'vote' || message.nodes) return act(message);
    return cast(card, message.choice, message.reason, { most_lost: message.most_lost && Number(message.most_lost) });
  };
  // A decided card goes at once, so a line says what the last click has done.
  const shown = { inbox: [], questions: [], receipt: null };
  const withReceipt = (send, receiptOf) => async message => {
    const receipt = receiptOf(message);
    const answer = await send(message);
    if (receipt && (!answer || answer.remark)) shown.receipt = { ...receipt, remark: answer.remark };
    draw();
    return answer;
  };
  const voteOn = card => withReceipt(vote(card), ({ choice, proposals }) => {
    const what = proposals ? `${counted(proposals.length, 'call')} of ${card.calls.tool}` : `“${titleOf(card)}”`;
    return VERBS[choice] && { id: proposals?.[0][0] ?? card.id, text: `You have ${VERBS[choice]} ${what}.` };
  });
  const answer = withReceipt(act, ({ question, value }) => ({ id: question, text: `You have answered “${value}”.` }));
  const draw = () => {
    const { inbox, questions, receipt } = shown;
    const isGone = receipt && ![...inbox, ...questions].some(({ id }) => id === receipt.id);
    render(html`<${Host.Provider} value=${HOST}><${WithNotices}><${NoticeBar} />
      <div class="hx-part" role="status">${isGone && html`<p class="dim">${receipt.text} ${receipt.remark}</p>`}</div>
      <${Questions} all=${questions} acts=${answer} />
      ${joined(inbox).map(card => html`<${Card} key=${keyOf(card)} card=${{ ...card, source: card.code ?? card.source }} folded acts=${voteOn(card)} />`)}<//><//>`, box);
  };
  return {
    node,
    card: id => root.querySelector(['proposal', 'call', 'question'].map(kind => `[data-${kind}="${CSS.escape(id)}"]`).join()),
    show(inbox, questions) {
      Object.assign(shown, { inbox, questions });
      draw();
    }
  };
}

const goesOn = run => run.status === 'RUNNING' || run.status === 'PAUSED';

function goalProblemOf({ status, goal_check: check }) {
  if (status !== 'SUCCEEDED' || !check || check.met) return '';
  return check.met === false ? 'goal not met' : 'goal not checked';
}

function runView(run) {
  const goalProblem = goalProblemOf(run);
  const waits = run.open ? ` · ${run.open} open` : '';
  const orphaned = !run.led && goesOn(run) ? ' · its program has ended' : '';
  const status = orphaned && run.status === 'RUNNING' ? 'interrupted' : goalProblem || run.status.toLowerCase();
  const shape = el('span.hexdag-shape', { ariaHidden: 'true' }, goalProblem ? '⚠' : SHAPES[orphaned ? 'PAUSED' : run.status] ?? '');
  const done = run.status === 'FAILED' || run.status === 'CANCELLED' ? '' : `${run.done}/${run.nodes} `;
  const text = `${run.id} v${run.version} ${done}${status}${run.dry_run ? ' (dry run)' : ''}${waits}${orphaned}`;
  return el(`li.hexdag-${run.status.toLowerCase()}`, {}, shape, ` ${text}`);
}
