// The laboratory of `quorate dev`: faults that users cause on purpose.

import { json } from './api.js';
import { may } from './identity.js';
import { members, seen, urlOf, changed } from './watch.js';

const PATH = '/v1/faults';

/** The state of the laboratory. `faults` is null if the cluster has no laboratory. */
export const laboratory = { faults: null, experiment: null };

const stateOf = (id) => laboratory.faults?.nodes.find((node) => node.id === id)?.state;

/** Sends a request to a node that runs. `without` is a node that the request will stop, so it cannot answer. */
async function request(method, path, value, without) {
  const all = [seen.node, ...members().map(({ id }) => id)];
  const running = all.filter((id) => id !== without && [undefined, 'running'].includes(stateOf(id)));
  let failure;
  for (const id of new Set(running)) {
    try {
      return await json(urlOf(id), method, path, value, { patience: 2000 });
    } catch (why) {
      if (why.status) throw why;
      failure = why;
    }
  }
  throw failure ?? new Error('no node runs that could pass on the request');
}

let last = Promise.resolve();

/**
 * Sends the request that `prepare` returns, and shows the faults in the answer. Each request waits for the one before it, because a change
 * replaces all faults and must therefore begin with the newest ones.
 */
function update(prepare) {
  const send = async () => {
    laboratory.faults = await request(...prepare());
    changed();
  };
  const sent = last.then(send);
  last = sent.catch(() => {});
  return sent;
}

/** Asks for the faults, if the cluster has a laboratory. Other programs can change them, and killed nodes return by themselves. */
export async function look() {
  if ('laboratory' in document.documentElement.dataset && may('cluster:read')) await update(() => ['GET', PATH]).catch(() => {});
}

export const preset = (name) => update(() => ['PUT', PATH, { preset: name }]);

export const heal = () => {
  laboratory.experiment = null;
  return update(() => ['DELETE', PATH]);
};

export const reset = (nodes) => update(() => ['POST', `${PATH}/reset`, { nodes }]);
export const kill = (node) => update(() => ['POST', `${PATH}/kill`, { node }, node]);

/** Changes some faults. The others stay as they are. */
export const change = ({ link, node, state }) => update(() => {
  const { links, nodes } = laboratory.faults;
  const isSame = (one) => link && one.nodes.join() === link.nodes.join();
  const wanted = nodes.map((one) => (one.id === node ? { ...one, state } : one));
  const inState = (name) => wanted.filter((one) => one.state === name).map(({ id }) => id);
  return ['PUT', PATH, {
    links: links.map((one) => (isSame(one) ? { ...one, ...link } : one)).filter((one) => one.cut || one.delay_ms),
    paused: inState('paused'),
    stopped: inState('stopped'),
  }, node];
});

/** Returns the faults that are in force, in words. */
export function active() {
  const { links = [], nodes = [] } = laboratory.faults ?? {};
  return [
    ...links.filter((link) => link.cut).map((link) => `${link.nodes.join('–')} cut`),
    ...links.filter((link) => !link.cut && link.delay_ms).map((link) => `${link.nodes.join('–')} delayed by ${link.delay_ms} ms`),
    ...nodes.filter(({ state }) => state !== 'running').map(({ id, state }) => `node ${id} ${state}`),
  ];
}
