// The state of the cluster, requested once a second while the page is visible.

import { Failure, ask, json, needsToken } from './api.js';
import { identify, may } from './identity.js';
import { signal } from './signal.js';

const PAUSE_MS = 1000;
/** The time limit for a request, in milliseconds. */
const PATIENCE_MS = 2000;
/** The nodes that are not selected are asked only now and then. */
const OTHERS_MS = 5000;
/** The number of points in the curves: five minutes. */
const POINTS = 300;
/** The name under which the browser keeps the curves between visits. */
const CURVES = 'quorate-curves';
/** Data of this age, in milliseconds, is shown as old. */
export const OLD_MS = 3000;

const [changed, use] = signal();
export { changed };

/** The answers of the nodes. Until a newly selected node answers, the answers of the earlier one remain. */
export const seen = {
  node: 0, // the id of the selected node
  home: 0, // the id of the node that served this page
  answered: 0, // the choice in the header to which the last answer belongs
  isBalanced: false, // whether a proxy spreads the requests of this page over several nodes
  urls: [], // the client URLs of the members when this page was loaded
  cluster: null, // the last answer to /v1/cluster. Its field `node` names the node that sent it
  replication: null, // the answer of the leader to /v1/cluster/replication
  obstacle: null, // why the selected node did not get this answer
  reports: {}, // for each node: its version and commit, the kinds of its alarms and the term in which it leads, or the failure of the request for them
  at: 0, // when the last answer came
  failure: null, // why the last request failed
  asksForToken: false, // whether the user must sign in
  hasMajority: true, // whether the node of the last answer reached a majority, or its leader
  period: 0, // grows when this contact ends or returns, and after an outage of the node. The views then read their data again
  points: { time: [], entries: [], transfers: [], age: {} },
  events: [], // changes that this page has observed
};

/** Renders the calling component again after each change, and returns the answers. */
export function useSeen() {
  use();
  return seen;
}

export const members = () => seen.cluster?.members ?? [];

const site = (url) => new URL(url).origin.replace('//localhost', '//127.0.0.1');

/** Returns whether the policy of a page can name this URL. It can contain neither an IPv6 address nor a name with an underscore. */
const isNameable = (url) => /^[a-z\d.-]+$/i.test(new URL(url).hostname);

/**
 * Returns the members that this page can ask. Browsers permit only pages from the URL of a member to ask other members, and the policy of a
 * page names only the members at the time when it was loaded.
 */
export function reachable() {
  const isMember = members().some((member) => site(member.client_url) === site(location.origin));
  return members().filter(({ id, client_url: url }) => id === seen.home || (isMember && seen.urls.includes(url) && isNameable(url)));
}

/** Returns the member that leads the other nodes, as far as they have reported. The selected node can be cut off from it. */
export function otherLeader() {
  const leads = ({ id }) => seen.reports[id]?.leads ?? 0;
  return reachable().filter((member) => member.id !== seen.cluster?.node && leads(member)).sort((a, b) => leads(b) - leads(a))[0];
}

/** Returns the beginning of the URLs of a node. */
export function urlOf(id) {
  const member = members().find((member) => member.id === id);
  return !member || id === seen.home ? '' : member.client_url.replace(/\/$/, '');
}

/** The beginning of the URLs of the selected node. */
export const here = () => urlOf(seen.node);

/** Names a node as the source of data. */
export const sourceOf = (id) => (seen.isBalanced ? 'the proxy' : `node ${id}`);

/** Selects the node that supplies the data. */
export function select(id) {
  Object.assign(seen, { node: id, failure: null, last: null });
  changed();
  look();
}

function note(text) {
  seen.events = [{ at: new Date(), text }, ...seen.events].slice(0, 30);
}

/** The highest term that a node has reported. */
let newest = 0;

function compare(before, after) {
  if (!before) return;
  const leader = after.leader?.id;
  newest = Math.max(newest, Number(after.term));
  // A node that was isolated knows only an earlier leader. That is no change.
  if (Number(after.term) === newest && (leader !== before.leader?.id || after.term !== before.term)) {
    note(leader ? `Node ${leader} leads since term ${after.term}.` : `Node ${after.node} knows no leader.`);
  }
  const ids = (cluster) => new Map(cluster.members.map((member) => [member.id, member.role]));
  const [old, now] = [ids(before), ids(after)];
  for (const [id, role] of now) if (old.get(id) !== role) note(`Node ${id} is now a ${role}.`);
  for (const id of old.keys()) if (!now.has(id)) note(`Node ${id} was removed.`);
}

/** The nodes that did not answer the leader when it was last asked. */
let silent = null;

/** Notes the nodes that have stopped or begun to answer the leader. */
function compareStates(replication) {
  if (!replication) return;
  const now = replication.members.filter(({ state }) => state === 'unreachable').map(({ id }) => id);
  silent ??= now;
  now.filter((id) => !silent.includes(id)).forEach((id) => note(`Node ${id} does not answer the leader.`));
  silent.filter((id) => !now.includes(id)).forEach((id) => note(`Node ${id} answers again.`));
  silent = now;
}

/** Returns the metrics whose names are given, with their labels, by name. */
function metrics(text, names) {
  const rows = [...text.matchAll(/^(\w+)(\{.*\})? (\S+)$/gm)];
  return rows.filter(([, name]) => names.includes(name)).map(([, name, labels = '', value]) => ({ name, labels, value: +value }));
}

/** Throws what a node would answer to a token without `scope`, so that an open page does not cause a refusal each second. */
function need(scope) {
  if (!may(scope)) throw new Failure('GET', 403, { code: 'forbidden', detail: `the token lacks the scope ${scope}` });
}

/** Returns the version, the alarms, the term as a leader and the counters of a node, or the failure of the request. */
async function measure(url) {
  const names = ['quorate_alarms', 'quorate_apply_entries_total', 'quorate_ledger_transfers_total', 'quorate_raft_role', 'quorate_raft_has_leader',
    'quorate_raft_term', 'quorate_build_info'];
  try {
    need('metrics');
    const rows = metrics((await ask(url, 'GET', '/metrics', { patience: PATIENCE_MS })).text, names);
    const alarms = rows.filter((row) => row.name === 'quorate_alarms' && row.value > 0);
    const value = (name, label = '') => rows.find((row) => row.name === name && row.labels.includes(label))?.value ?? 0;
    // A leader without a majority reports that it has no leader.
    const leads = value(names[3], '"leader"') && value(names[4]);
    const build = (label) => rows.find((row) => row.name === names[6])?.labels.match(`${label}="(.*?)"`)?.[1];
    return {
      version: build('version'),
      commit: build('commit'),
      kinds: alarms.map((row) => row.labels.match(/kind="(.*?)"/)[1]),
      leads: leads ? value(names[5]) : 0,
      counts: { entries: value(names[1]), transfers: value(names[2], 'posted') },
    };
  } catch (failure) {
    return { failure };
  }
}

/** Adds a point to the curves. Rates need two measurements of the same node. */
function plot(id, counts) {
  const now = Date.now() / 1000;
  const { points, last } = seen;
  const rate = (name) => {
    if (!counts || last?.id !== id || counts[name] < last[name]) return null;
    return (counts[name] - last[name]) / (now - last.now);
  };
  points.time.push(now);
  points.entries.push(rate('entries'));
  points.transfers.push(rate('transfers'));
  for (const member of members()) points.age[member.id] ??= points.time.slice(1).map(() => null);
  for (const [member, ages] of Object.entries(points.age)) {
    const row = seen.replication?.members.find((row) => row.id === +member);
    ages.push(row?.staleness_ms ?? null);
  }
  if (points.time.length > POINTS) {
    for (const row of [points.time, points.entries, points.transfers, ...Object.values(points.age)]) row.shift();
  }
  seen.last = counts && { ...counts, id, now };
}

function saveCurves() {
  if (seen.cluster) localStorage.setItem(CURVES, JSON.stringify({ cluster: seen.cluster.cluster_id, points: seen.points }));
}

/** Continues the curves of the last visit. An empty point marks the time between the visits. */
function restoreCurves(cluster) {
  const saved = JSON.parse(localStorage.getItem(CURVES));
  if (saved?.cluster !== cluster.cluster_id) return;
  const { time, entries, transfers, age } = saved.points;
  const first = time.findIndex((second) => Date.now() - second * 1000 < POINTS * PAUSE_MS);
  if (first < 0) return;
  const values = [entries, transfers, ...Object.values(age)];
  for (const row of [time, ...values]) row.splice(0, first);
  for (const row of values) row.push(null);
  time.push(time.at(-1));
  seen.points = saved.points;
}

let turn = 0;

/**
 * Asks for the replication, which only the leader knows. The selected node forwards the question. If that fails, this page asks the leader
 * itself. Returns the answer, and why the selected node did not get it.
 */
async function askLeader(get) {
  const path = '/v1/cluster/replication?timeout=500ms';
  try {
    need('cluster:read');
    return [await get(here(), path), null];
  } catch (obstacle) {
    const leader = otherLeader();
    const answer = leader && obstacle.code !== 'forbidden' ? await get(urlOf(leader.id), path).catch(() => null) : null;
    return [answer, obstacle];
  }
}

/** Applies the rule by which a node calls its leader missing. Every token may read these fields, unlike the alarms. */
function hasMajority({ leader, role, quorum_ack_ms: sinceMajority, last_contact_ms: sinceLeader, silence_max_ms: longest }) {
  return Boolean(leader) && (role === 'leader' ? sinceMajority ?? 0 : sinceLeader ?? Infinity) <= longest;
}

/** Asks the selected node for everything. The answers are ignored if this function has been called again in the meantime. */
async function look() {
  const mine = ++turn;
  const get = (url, path) => json(url, 'GET', path, undefined, { patience: PATIENCE_MS });
  try {
    await identify(here(), { patience: PATIENCE_MS });
    const [cluster, [replication, obstacle], { counts, ...report }] = await Promise.all([
      get(here(), '/v1/cluster'),
      askLeader(get),
      measure(here()),
    ]);
    if (mine !== turn) return;
    if (!seen.home) {
      seen.home = seen.node = cluster.node;
      seen.urls = cluster.members.map((member) => member.client_url);
      restoreCurves(cluster);
    }
    seen.isBalanced ||= seen.node === seen.home && cluster.node !== seen.home;
    seen.answered = seen.isBalanced ? seen.node : cluster.node;
    compare(seen.cluster, cluster);
    compareStates(replication);
    seen.reports[cluster.node] = report;
    const wasAway = seen.failure && Date.now() - seen.at > OLD_MS;
    if (wasAway || hasMajority(cluster) !== seen.hasMajority) seen.period += 1;
    Object.assign(seen, { cluster, replication, obstacle, at: Date.now(), failure: null, asksForToken: false, hasMajority: hasMajority(cluster) });
    plot(cluster.node, counts);
  } catch (failure) {
    if (mine !== turn) return;
    seen.failure = failure;
    seen.asksForToken ||= needsToken(failure);
  }
  changed();
}

async function askOthers() {
  const others = reachable().filter((member) => member.id !== seen.node);
  await Promise.all(others.map(async ({ id }) => { seen.reports[id] = await measure(urlOf(id)); }));
}

/** When the nodes that are not selected were last asked. */
let asked = 0;

/** Asks for everything again, because another token can have other permissions. No page is shown until a node has accepted it. */
export function restart() {
  Object.assign(seen, { reports: {}, failure: null, asksForToken: true });
  asked = 0;
  changed();
  return look();
}

/** Starts the regular requests. `also` is called after each of them. */
export async function start(also) {
  // The last data can be old when the user returns to this page.
  document.addEventListener('visibilitychange', () => (document.hidden ? saveCurves() : look()));
  for (;;) {
    // Nodes delay the answers to wrong tokens. They are asked again when the user has entered another token.
    if (!document.hidden && !needsToken(seen.failure)) {
      await look();
      if (seen.cluster) await also();
      if (Date.now() - asked > OTHERS_MS) {
        asked = Date.now();
        askOthers();
      }
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
