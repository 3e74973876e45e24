/* Sends requests to the Jupyter server, which forwards them to the labs. */

import { restoreSources } from '../../../hexdag_lab/views/static/review/sources.ts';

const RETRY_DELAY = 3000; // milliseconds
const MOST_KNOWN = 100; // keys of diffs in an address

export class Client {
  /** `request(path, init)` is like `fetch`, with the credentials for the server. */
  constructor(request) {
    this.request = request;
    this.stopped = false;
  }

  async json(path, init = {}) {
    const response = await this.request(path, init);
    const data = await response.json().catch(() => ({}));
    if (response.ok) return data;
    throw new Error([data.error ?? data.message ?? response.statusText, data.fix].filter(Boolean).join('; '));
  }

  /** Calls `seen(state)` with each new state, and `seen(null, error)` while the server does not answer. */
  async follow(seen) {
    let tag = '', sources = new Map(); // the long diffs of the last state, which the server does not send again
    while (!this.stopped) {
      try {
        const state = await this.json(`state?after=${encodeURIComponent(tag)}&known=${[...sources.keys()].slice(0, MOST_KNOWN)}`);
        restoreSources(sources, state);
        restoreSources(sources = new Map(), state);
        if (state.tag !== tag) seen(state);
        tag = state.tag;
      } catch (error) {
        seen(null, error);
        tag = '';
        await new Promise(resolve => setTimeout(resolve, RETRY_DELAY));
      }
    }
  }

  vote(lab, card, choice, reason, ofCall) {
    const body = { lab, proposal: card.id, choice, reason, seen: card.seen, renew: card.renewable, ...ofCall };
    return this.json('vote', { method: 'POST', body: JSON.stringify(body) });
  }

  withdraw(lab, proposal, reason) {
    return this.json('withdraw', { method: 'POST', body: JSON.stringify({ lab, proposal, reason }) });
  }

  act(lab, message) {
    return this.json('act', { method: 'POST', body: JSON.stringify({ lab, message }) });
  }

  /** What changes in Jupyter AI's settings when an agent of the chat is invited. With `write` it is done. */
  async invite(lab, agent, write) {
    return (await this.json('invite', { method: 'POST', body: JSON.stringify({ lab, agent, write }) })).change;
  }

  /** The address of a lab's dashboard for the current user. */
  async dashboard(lab) {
    return (await this.json(`dashboard?lab=${encodeURIComponent(lab)}`)).url;
  }
}
