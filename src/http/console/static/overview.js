// The page "Cluster": who leads, how far the other nodes are behind, and what is wrong.

import { html } from './vendor/preact.js';
import { Chart } from './chart.js';
import { clock, duration } from './parts.js';
import { members, otherLeader, reachable, seen, select, useSeen } from './watch.js';

const SIZE = 300;

/** What an alarm of a node means (the metric `quorate_alarms`). */
const ALARMS = {
  no_leader: 'reaches no leader with a majority',
  no_progress: 'cannot serve writes',
  zone_critical: 'leads a cluster that the loss of one zone would stop',
  settings_differ: 'leads nodes with different settings, which quorate status names',
  disk_low: 'has little disk space left',
  disk_full: 'has no disk space left and refuses writes',
  state_disputed: 'has another state than other nodes',
  state_damaged: 'has set aside a damaged state',
  certificate_expires: 'has a certificate that expires in less than two weeks',
  ledger_imbalance: 'has a ledger that does not balance',
};

const replica = (id) => seen.replication?.members.find((member) => member.id === id);

/** Returns a word for the state of a member, as the leader reports it. */
function stateOf(id) {
  // Every token may ask a leader for the states.
  const own = seen.cluster.role === 'leader' ? seen.cluster.states?.find(({ node }) => node === id) : undefined;
  return (replica(id) ?? own)?.state ?? 'unknown';
}

const isDown = (id) => stateOf(id) === 'unreachable';

const isForbidden = (failure) => failure?.code === 'forbidden';

/** Returns the id of the leader, also if the token does not permit asking it for the replication. */
const leaderOf = () => seen.replication?.leader ?? (isForbidden(seen.obstacle) ? seen.cluster.leader?.id : undefined);

/** Returns a sentence about the leader of the other nodes, if the node `id` is cut off from it. */
function leaderOfOthers(id) {
  const other = otherLeader();
  // A leader without a majority leads nobody.
  const leads = other && other.id !== id && !seen.reports[other.id].kinds?.includes('no_leader');
  return leads ? `. Node ${other.id} leads the others` : '';
}

/** Returns how many voters may fail before writes stop, in words, with the number and its color. */
function tolerance() {
  const { replication, obstacle, cluster } = seen;
  if (isForbidden(obstacle) && !seen.hasMajority) return ['0', 'bad', `Node ${cluster.node} accepts no writes, because it reaches no majority`];
  if (isForbidden(obstacle)) return ['–', '', 'nodes can fail: unknown without the scope cluster:read'];
  if (!replication) return ['–', 'bad', `Node ${cluster.node} reaches no leader: ${obstacle.message}${leaderOfOthers(cluster.node)}`];
  const voters = members().filter((member) => member.role === 'voter' && !isDown(member.id));
  if (voters.length < cluster.quorum) {
    return ['0', 'bad', `Node ${replication.leader} accepts no writes, because it reaches no majority${leaderOfOthers(replication.leader)}`];
  }
  const left = replication.tolerance.spare_voters;
  if (left === null) return ['0', 'bad', 'The healthy nodes are no majority'];
  if (left === 0) return ['0', 'warn', 'Writes stop if one more node fails'];
  return [left, 'good', `more ${left === 1 ? 'node' : 'nodes'} can fail`];
}

function Summary() {
  const leader = leaderOf();
  const [left, color, text] = tolerance();
  const { backup } = seen.cluster;
  const answering = members().filter((member) => !isDown(member.id)).length;
  return html`<div class="tiles">
    <div class="tile"><b id="leader">${leader ? `Node ${leader}` : 'None'}</b>leader, term ${seen.cluster.term}</div>
    <div class=${`tile ${color}`}><b id="spare">${left}</b>${text}</div>
    ${seen.replication ? html`<div class="tile"><b>${answering} of ${members().length}</b>nodes answer the leader</div>`
      : html`<div class="tile"><b>${members().length}</b>members</div>`}
    <div class="tile"><b>${seen.points.transfers.at(-1)?.toFixed(0) ?? '–'}</b>transfers per second</div>
    ${backup && html`<div class=${`tile ${backup.warning ? 'bad' : 'good'}`}>
      <b id="backup">${duration(backup.age_ms)}</b>age of the newest backup${backup.key_id && ', encrypted'}</div>`}
  </div>`;
}

/** Returns the alarms of all nodes, as sentences. */
function alarms() {
  const list = [];
  for (const { id } of members()) {
    if (isDown(id)) list.push(`Node ${id} does not answer the leader in time.`);
    else if (seen.reports[id]?.failure?.status === 0) list.push(`Node ${id} does not answer this browser.`);
    for (const kind of seen.reports[id]?.kinds ?? []) list.push(`Node ${id} ${ALARMS[kind] ?? kind}.`);
  }
  if (!seen.hasMajority && !seen.reports[seen.cluster.node]?.kinds) list.push(`Node ${seen.cluster.node} ${ALARMS.no_leader}.`);
  if (seen.cluster.backup?.warning) list.push(`Node ${seen.cluster.node}: ${seen.cluster.backup.warning}`);
  // The leader knows the problems of all members, and the selected node its own even without a leader.
  const reported = [...seen.cluster.problems, ...(seen.replication?.problems ?? [])];
  const distinct = new Map(reported.map((problem) => [`${problem.node} ${problem.cause}`, problem]));
  const problems = [...distinct.values()].filter(({ cause }) => !(cause in ALARMS));
  for (const { detail } of problems) list.push(`${detail[0].toUpperCase()}${detail.slice(1)}.`);
  const refused = seen.cluster.writes_refused;
  if (refused && !problems.some(({ detail }) => detail === refused)) list.push(`Writes are refused: ${refused}`);
  return list;
}

/** Returns a sentence about the nodes whose alarms are unknown, if there are any. */
function unknownAlarms() {
  const isUnknown = (id) => !isDown(id) && !seen.reports[id]?.kinds && seen.reports[id]?.failure?.status !== 0;
  const ids = members().map(({ id }) => id).filter(isUnknown);
  if (!ids.length) return '';
  const why = ids.some((id) => isForbidden(seen.reports[id]?.failure)) ? ': the token lacks the scope metrics' : '';
  return `The alarms of node ${ids.join(', ')} are unknown${why}.`;
}

function Topology() {
  const nodes = members();
  const leader = leaderOf();
  const order = [...nodes.filter((node) => node.id === leader), ...nodes.filter((node) => node.id !== leader)];
  const place = (number) => {
    const angle = (2 * Math.PI * number) / order.length - Math.PI / 2;
    const radius = order.length === 1 ? 0 : SIZE / 2 - 55;
    return [SIZE / 2 + radius * Math.cos(angle), SIZE / 2 + radius * Math.sin(angle)];
  };
  const links = !seen.replication ? [] : order.slice(1).map((node, number) => {
    const [[x1, y1], [x2, y2]] = [place(0), place(number + 1)];
    const trip = replica(node.id)?.round_trip_us;
    // There is room only for a number between two links. The label of a node says if it is unreachable.
    const label = isDown(node.id) || trip == null ? '' : duration(trip / 1000);
    return html`<g class=${`link ${stateOf(node.id)}`}>
      <line x1=${x1} y1=${y1} x2=${x2} y2=${y2} />
      <text x=${(x1 + x2) / 2} y=${(y1 + y2) / 2 + 4}>${label}</text>
    </g>`;
  });
  const circles = order.map((node, number) => {
    const [x, y] = place(number);
    const kind = node.id === leader ? 'leader' : isDown(node.id) ? 'unreachable' : node.role;
    return html`<g class=${`node ${kind}`}>
      <circle cx=${x} cy=${y} r="27" /><text x=${x} y=${y + 5}>${node.id}</text>
      <text class="role" x=${x} y=${y + 42}>${kind}</text>
    </g>`;
  });
  const about = leader ? `Node ${leader} sends the log to all other nodes.` : 'No node leads.';
  return html`<svg class="topology" viewBox=${`0 0 ${SIZE} ${SIZE}`} role="img" aria-label=${about}>${links}${circles}</svg>`;
}

function Members() {
  const rows = members().map((member) => {
    const row = replica(member.id);
    // The round trip of an earlier heartbeat says nothing about a node that no longer answers.
    const trip = isDown(member.id) ? null : row?.round_trip_us;
    const { version, commit } = seen.reports[member.id] ?? {};
    return html`<tr class=${isDown(member.id) ? 'bad' : ''} key=${member.id}>
      <th scope="row">Node ${member.id}</th>
      <td class="extra">${member.role}</td><td>${stateOf(member.id)}</td>
      <td class="number">${duration(row?.staleness_ms)}</td>
      <td class="number extra">${row?.matched_index == null ? '–' : row.lag_entries}</td>
      <td class="number extra">${duration(trip == null ? null : trip / 1000)}</td>
      <td class="extra build">${version ? `${version} (${commit.slice(0, 10)})` : '–'}</td>
      <td class="extra"><a href=${member.client_url}>${member.client_url}</a></td>
      <td class="buttons extra"><button type="button" disabled=${member.id === seen.node || !reachable().includes(member)}
        onClick=${() => select(member.id)}>Show its data</button></td>
    </tr>`;
  });
  return html`<div class="scroll card"><table id="members">
    <thead><tr><th>Node</th><th class="extra">Role</th><th>State</th><th class="number">Age of its data</th>
      <th class="number extra">Missing log entries</th><th class="number extra">Round trip</th><th class="extra">Version (commit)</th>
      <th class="extra">URL</th><th class="extra"></th></tr></thead>
    <tbody>${rows}</tbody>
  </table></div>`;
}

export function Overview() {
  useSeen();
  const { time, entries, transfers, age } = seen.points;
  const ids = Object.keys(age);
  const found = alarms();
  const unknown = unknownAlarms();
  return html`<h1>Cluster</h1>
    <${Summary} />
    <section id="alarms" aria-live="polite" class=${found.length ? 'alarms' : 'quiet'}>
      ${found.length > 0 && html`<ul>${found.map((text) => html`<li key=${text}>${text}</li>`)}</ul>`}
      ${unknown || (!found.length && 'No alarms.')}
    </section>
    <div class="columns card">
      <${Topology} />
      <div class="curves">
        <${Chart} title="Age of the data on each node in ms (replication lag)" unit=" ms" names=${ids.map((id) => `Node ${id}`)}
          rows=${[time, ...ids.map((id) => age[id])]} />
        <${Chart} title="Changes per second" names=${['Log entries', 'Transfers']} rows=${[time, entries, transfers]} />
        <small>This browser measures while the console is open, and remembers five minutes.</small>
      </div>
    </div>
    <${Members} />
    <p class="quiet">The age is the proven maximum: the node has every write that was acknowledged before. It is proven twice a second, and
      more often while clients read from the node. Up to 1 s is therefore normal.</p>
    <h2>Events</h2>
    <ol id="events" class="events">
      ${seen.events.map(({ at, text }) => html`<li><time>${clock(at)}</time> ${text}</li>`)}
      ${!seen.events.length && html`<li class="quiet">Changes of the leader and of the members appear here.</li>`}
    </ol>`;
}

