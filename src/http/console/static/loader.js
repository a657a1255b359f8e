// Loads the data of the views. A view reads again by itself until it has current data, and says so as long as it has none.

import { html, useEffect, useState } from './vendor/preact.js';
import { json } from './api.js';
import { Act, Loading, Problem, query, utcClock } from './parts.js';
import { signal } from './signal.js';
import { here, seen, sourceOf, useSeen } from './watch.js';

/** The shortest pause before a view reads again, in milliseconds. */
const PAUSE_MS = 1000;

/** The number of reads that the selected node has answered from its own copy. */
let copies = 0;
/** When a read at level leader last failed. The next reads of a view should not each wait for the same failure. */
let leaderFailedAt = -Infinity;

/** Reads at level leader. If that is unavailable, reads the copy of the selected node. */
export async function get(path, values = {}, options = {}) {
  const read = (level) => json(here(), 'GET', `${path}?${query({ ...values, ...level })}`, undefined, options);
  if (seen.hasMajority && performance.now() - leaderFailedAt > PAUSE_MS) {
    try {
      return await read({});
    } catch (failure) {
      if (![503, 504].includes(failure.status)) throw failure;
      leaderFailedAt = performance.now();
    }
  }
  const answer = await read({ consistency: 'follower' });
  copies += 1;
  return answer;
}

/** Returns the `data` that `load` reads. It `isCopy` if no majority may have confirmed it. */
export async function readOnce(load) {
  const before = copies;
  const data = await load();
  return { data, isCopy: copies !== before };
}

const [turned, useTurns] = signal();
let turn = 0;

/** Lets all views read their data again. */
export function reload() {
  turn += 1;
  turned();
}

const [viewsChanged, useViews] = signal();
const waitingViews = new Set();
const viewsOfCopies = new Set();

/** Adds a view to one of these sets. Returns a function that removes it. */
function enter(views) {
  const view = {};
  views.add(view);
  viewsChanged();
  return () => views.delete(view) && viewsChanged();
}

/**
 * Loads data from the selected node. Loads it again after a change of the `inputs` or of the node, after `reload`, and after an outage. Old
 * data remains until new data arrives. Returns the data, its source in words, and the failure of the last attempt.
 */
export function useData(load, inputs = []) {
  const { node, period } = useSeen();
  useTurns();
  const [state, setState] = useState({ data: null, source: null, failure: null, isCopy: false });
  useEffect(() => {
    let [timer, isCurrent] = [0, true];
    const stopWaiting = enter(waitingViews);
    const attempt = async () => {
      const began = performance.now();
      const result = await readOnce(load).then(
        (read) => ({ ...read, source: `From ${sourceOf(node)} at ${utcClock(new Date())}`, failure: null }),
        (failure) => ({ failure }),
      );
      if (!isCurrent) return;
      stopWaiting();
      setState((old) => ({ ...old, ...result }));
      // The return of a majority begins a new period. The pause grows with the attempt, so that a slow read cannot keep a node busy.
      const isWorthRepeating = result.failure ? result.failure.isTransient : result.isCopy && seen.hasMajority;
      if (isWorthRepeating) timer = setTimeout(attempt, PAUSE_MS + performance.now() - began);
    };
    attempt();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
      stopWaiting();
    };
  }, [node, period, turn, ...inputs]);
  useEffect(() => (state.isCopy ? enter(viewsOfCopies) : undefined), [state.isCopy]);
  return state;
}

/** The pages of a list. `load` gets a cursor and returns an answer with `data` and `next_cursor`. `first` is the first answer. */
export function useList(load, inputs) {
  const { data: first, ...state } = useData(() => load(''), inputs);
  const [later, setLater] = useState({ first: null });
  // The later pages end with the first page that they continue.
  const { rows, cursor } = later.first === first && first ? later : { rows: first?.data, cursor: first?.next_cursor };
  const next = async () => {
    const page = await load(cursor);
    setLater({ first, rows: [...rows, ...page.data], cursor: page.next_cursor });
  };
  return { ...state, first, rows, more: cursor && html`<div class="more"><${Act} act=${next}>More<//></div>` };
}

/**
 * Shows that a result of `useData` or `useList` has not arrived yet, or why it has failed. The outer element always stays: if it
 * vanished, Preact would insert the new content above the earlier siblings.
 */
export function Pending({ of: { source, failure } }) {
  const advice = [source && 'The data here can be out of date.', failure?.isTransient && 'The page tries again by itself.'];
  return html`<div>${source || failure
    ? html`<${Problem} failure=${failure} advice=${advice.filter(Boolean).join(' ')} />`
    : html`<${Loading} />`}</div>`;
}

export const Refresh = ({ source, refresh = reload }) => html`
  <button type="button" aria-label="Refresh" title="Refresh" onClick=${refresh}>↻</button>
  <small class="extra">${source}</small>`;

export function Progress() {
  useViews();
  return waitingViews.size > 0 && html`<div class="progress" role="progressbar" aria-label="Loading"></div>`;
}

/** Warns as long as a view shows data that no majority has confirmed. */
export function Unconfirmed() {
  useViews();
  return html`<div>${viewsOfCopies.size > 0 && html`<p class="notice" role="status" id="unconfirmed">
    <b>This page can be out of date.</b> It shows the copy of node ${seen.cluster.node}, which no majority has confirmed, and renews itself
    ${' '}when one does. Changes and exports need a majority. <a href="#overview">See the cluster</a></p>`}</div>`;
}
