// The page "Playground": what clients read at each level while another one writes.

import { html } from './vendor/preact.js';
import { KEY, LEVELS, areRunning, found, reader, request, set, settings, start, stop, useClients } from './clients.js';
import { Request, duration } from './parts.js';
import { reachable, seen, urlOf, useSeen } from './watch.js';

const ABOUT = {
  leader: 'Every acknowledged write, confirmed by a majority.',
  lease: 'The same, without asking the majority: the leader knows that it cannot be replaced yet.',
  follower: 'The state of the selected node, which can be old.',
};

const median = (values) => [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)];

function verdict(last) {
  if (!last) return '\u00a0';
  if (last.failure) return last.failure.message;
  return last.isStale ? `${last.expected - last.value} behind: ${last.expected} was acknowledged before this read` : 'up to date';
}

function Column({ level }) {
  const { last, reads = [] } = found.levels[level] ?? {};
  const state = last?.failure ? 'error' : last?.isStale ? 'stale' : '';
  const took = reads.filter((read) => read.took).map((read) => read.took);
  return html`<section class=${`level ${state}`} id=${`level-${level}`}>
    <h2>${level}</h2><p class="quiet">${ABOUT[level]}</p>
    <output class="value" aria-live="off">${last?.failure ? 'no answer' : last?.value ?? '–'}</output>
    <p>${verdict(last)}</p>
    <dl>
      <dt>Proven age</dt><dd>${last?.age ?? '–'}</dd>
      <dt>Latency</dt><dd>${duration(last?.took)} <small>median ${duration(median(took))}</small></dd>
      <dt>Answered by</dt><dd>${last?.by ? `node ${last.by}` : '–'}</dd>
      <dt>Stale reads</dt><dd class="stale-count">${reads.filter(({ mark }) => mark === 'stale').length} of the last ${reads.length}</dd>
    </dl>
    <div class="strip" aria-hidden="true">${reads.map(({ mark }) => html`<i class=${mark}></i>`)}</div>
    <${Request} url=${urlOf(reader())} ...${request(level)} />
  </section>`;
}

function Writes() {
  const { acknowledged, took, gap, failure } = found;
  const last = acknowledged.at(-1);
  return html`<p id="writer">${last ? html`Last acknowledged write: <b>${last.value}</b>. Median latency: ${duration(median(took))}.
    Longest time between two of them: <b>${duration(gap)}</b>.` : 'No write was acknowledged yet.'}
    ${failure && html` <span class="problem">The last write failed: ${failure.message}${failure.outcome === 'unknown' ? ' (outcome unknown)' : ''}</span>`}</p>`;
}

export function Playground() {
  useSeen();
  useClients();
  const number = (name) => (event) => set({ [name]: Number(event.target.value) });
  const nodes = reachable().map(({ id }) => html`<option value=${id}>node ${id}${id === seen.cluster.leader?.id ? ' (leader)' : ''}</option>`);
  return html`
    <p>A client increments the counter <code>${KEY}</code>. Other clients read it from one node, at each read level. A value is stale if a
      higher one was acknowledged before the read began.</p>
    <div class="bar">
      <button type="button" class="main" id="run" onClick=${areRunning() ? stop : start}>${areRunning() ? 'Stop' : 'Start'}</button>
      <label>Read from <select id="reader" value=${reader()} onChange=${number('reader')}>${nodes}</select></label>
      <label>Write to <select id="writer-node" value=${settings.writer} onChange=${number('writer')}>
        <option value="0">any node</option>${nodes}</select></label>
      <label>Writes per second <select value=${settings.rate} onChange=${number('rate')}>
        ${[1, 10, 50].map((rate) => html`<option value=${rate}>${rate}</option>`)}
      </select></label>
      <label><input type="checkbox" id="session" checked=${settings.session}
        onChange=${(event) => set({ session: event.target.checked })} /> Session: reads include the own writes</label>
    </div>
    <${Writes} />
    <div class="levels">${LEVELS.map((level) => html`<${Column} key=${level} level=${level} />`)}</div>`;
}
