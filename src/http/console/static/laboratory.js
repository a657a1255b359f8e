// The page "Laboratory": experiments for the topics of replication, and a control for every connection and node.

import { html, useState } from './vendor/preact.js';
import * as clients from './clients.js';
import { may } from './identity.js';
import { Act, Problem } from './parts.js';
import { active, change, heal, kill, laboratory, preset, reset } from './faults.js';
import { members, seen, select, useSeen } from './watch.js';

const DELAYS = [0, 5, 10, 20, 30, 50, 100, 1000];

const leader = () => seen.replication?.leader ?? seen.cluster.leader?.id ?? seen.node;
const follower = () => members().find(({ id }) => id !== leader())?.id ?? seen.node;

/** Returns the follower that this page needs least: if possible, neither the one that supplies its data nor the one that served it. */
function spareFollower() {
  const followers = members().map(({ id }) => id).filter((id) => id !== leader());
  const unread = followers.filter((id) => id !== seen.node);
  return unread.find((id) => id !== seen.home) ?? unread[0] ?? follower();
}

/**
 * Each experiment causes its faults and opens the page that shows the effect. `begin` can return settings for the clients of the playground.
 * They start before the faults if `clients` is set.
 */
export const EXPERIMENTS = [
  {
    topic: 'Replication lag and asynchronous copies',
    about: 'One replica gets everything late. Writes stay fast, because a majority is enough.',
    watch: 'The column "follower" reads the slow replica, which is some writes behind. Read another node to compare. Writes do not wait for the slow one.',
    page: 'playground',
    clients: true,
    begin: async () => {
      await preset('slow-replica');
      return { reader: slowest(), rate: 50 };
    },
  },
  {
    topic: 'Stale reads, and reading your own writes',
    about: 'Reads at level "follower" from a slow replica return old values. A session prevents this.',
    watch: 'The column "follower" turns red. Then switch the session on: its reads wait until the replica has the own writes.',
    page: 'playground',
    clients: true,
    begin: async () => {
      await preset('slow-replica');
      return { reader: slowest() };
    },
  },
  {
    topic: 'Failover',
    about: 'The leader is killed. The others elect a new one, and no acknowledged write is lost.',
    watch: 'Another node leads after about a second. That is the longest time between two writes. The killed node returns after five seconds.',
    page: 'overview',
    clients: true,
    begin: async () => {
      const [old, reader] = [leader(), follower()];
      await kill(old);
      return { reader };
    },
  },
  {
    topic: 'Split brain',
    about: 'The leader loses its connections. It cannot confirm anything without a majority, so two leaders never both accept writes.',
    watch: 'The isolated node acknowledges nothing, and only level "follower" still answers. Then write to any node: the others have a leader.',
    page: 'playground',
    clients: true,
    begin: async () => {
      const old = leader();
      await preset('isolated-leader');
      return { reader: old, writer: old };
    },
  },
  {
    topic: 'Write conflicts between masters',
    about: 'Clients on all nodes spend the same money at once.',
    watch: 'Press Start, and compare the totals with those of a system in which every node accepts writes by itself.',
    page: 'conflicts',
    begin: async () => ({}),
  },
  {
    topic: 'Latency over long distances',
    about: 'Node 1 is in Europe, node 2 in North America, and node 3 in East Asia, at a fifth of the real distances.',
    watch: 'Compare the latencies of the levels. Then read from another node.',
    page: 'playground',
    clients: true,
    begin: async () => {
      await preset('three-regions');
      return { reader: follower() };
    },
  },
  {
    topic: 'Quorum and availability',
    about: 'One node stops. Two of three are still a majority.',
    watch: 'Everything works, but no more node can fail. Stop a second one in the laboratory, and writes stop.',
    page: 'overview',
    begin: () => change({ node: spareFollower(), state: 'stopped' }),
  },
];

/** Returns the node with the longest delays. */
function slowest() {
  const delay = ({ id }) => laboratory.faults.links.filter((link) => link.nodes.includes(id)).reduce((sum, link) => sum + link.delay_ms, 0);
  return members().map((member) => [delay(member), member.id]).sort((a, b) => b[0] - a[0])[0][1];
}

function Experiment({ experiment }) {
  const { topic, about, watch, page, begin } = experiment;
  const start = async () => {
    await heal();
    clients.set({ rate: 10, session: false, writer: 0 });
    if (experiment.clients) await clients.start();
    const settings = (await begin()) ?? {};
    clients.set(settings);
    laboratory.experiment = { topic, watch };
    // A node that was killed cannot show what happens.
    if (settings.reader && page === 'overview') select(settings.reader);
    location.hash = page;
  };
  return html`<li><div><b>${topic}</b><br /><span class="quiet">${about}</span></div><${Act} act=${start}>Try it<//></li>`;
}

function Links() {
  const [failure, setFailure] = useState(null);
  const set = (link) => change({ link }).then(() => setFailure(null), setFailure);
  return html`<p>If the delay in each direction exceeds about 35 ms, two nodes no longer connect to each other, and the delay acts like a cut. Real
      clusters over long distances need a longer <code>heartbeat</code>.</p>
    <${Problem} failure=${failure} /><div class="scroll card"><table id="links" class="flow">
    <thead><tr><th>Between</th><th>Delay in each direction</th><th>Cut</th><th></th></tr></thead>
    <tbody>${laboratory.faults.links.map((link) => {
      const name = link.nodes.join(' and ');
      const delays = [...new Set([...DELAYS, link.delay_ms])].sort((a, b) => a - b);
      return html`<tr key=${name} class=${link.cut ? 'bad' : ''}><th scope="row">Nodes ${name}</th>
        <td><select aria-label=${`Delay between nodes ${name}`} value=${link.delay_ms}
          onChange=${(event) => set({ nodes: link.nodes, delay_ms: +event.target.value })}>
          ${delays.map((delay) => html`<option value=${delay}>${delay} ms</option>`)}</select></td>
        <td data-label="cut "><input type="checkbox" aria-label=${`Cut the connection between nodes ${name}`} checked=${link.cut}
          onChange=${(event) => set({ nodes: link.nodes, cut: event.target.checked })} /></td>
        <td class="buttons"><${Act} act=${() => reset(link.nodes)}>Reset connections<//></td></tr>`;
    })}</tbody></table></div>`;
}

function Nodes() {
  return html`<div class="scroll card"><table id="nodes" class="flow">
    <thead><tr><th>Node</th><th class="extra">Process</th><th>State</th><th></th></tr></thead>
    <tbody>${laboratory.faults.nodes.map(({ id, process, state }) => html`<tr key=${id} class=${state === 'running' ? '' : 'bad'}>
      <th scope="row">Node ${id}${id === leader() ? ' (leader)' : ''}</th><td class="extra">${process ?? '–'}</td><td>${state}</td>
      <td class="buttons">${state === 'running' ? html`
        <${Act} act=${() => change({ node: id, state: 'paused' })}>Pause<//>
        <${Act} act=${() => kill(id)}>Kill and restart<//>
        <${Act} act=${() => change({ node: id, state: 'stopped' })}>Stop<//>`
        : html`<${Act} act=${() => change({ node: id, state: 'running' })}>Continue<//>`}</td></tr>`)}</tbody>
  </table></div>`;
}

export function Laboratory() {
  useSeen();
  return html`
    <p>Experiments cause real faults in this cluster on your machine. <code>${'/v1/faults'}</code> does the same from a terminal.</p>
    <ul class="experiments card">${EXPERIMENTS.map((experiment) => html`<${Experiment} key=${experiment.topic} experiment=${experiment} />`)}</ul>
    <h2>Connections</h2><${Links} /><h2>Nodes</h2><${Nodes} />`;
}

/** Shows on every page which faults are in force, and what to watch. */
export function Banner() {
  useSeen();
  const faults = active();
  const { experiment } = laboratory;
  if (!faults.length && !experiment) return null;
  return html`<aside class="banner" id="banner"><div>
    ${experiment && html`<b>${experiment.topic}.</b> ${experiment.watch}<br />`}
    <small>${faults.length ? `Faults: ${faults.join(', ')}.` : 'No faults are in force.'}</small></div>
    ${may('admin') && html`<${Act} act=${heal}>${faults.length ? 'Heal everything' : 'Done'}<//>`}</aside>`;
}
