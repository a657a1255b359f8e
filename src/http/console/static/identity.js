// Who is signed in, and what they may do. The node checks each request, so this only decides what the pages offer.

import { json, token } from './api.js';

/** The answer to /v1/whoami. Without `permissions`, the pages offer everything. */
export let identity = {};
/** The token that this answer is about. */
let identified = null;

/** Asks the node at `url`, unless the identity of the present token is known. */
export async function identify(url, options) {
  const secret = token.get();
  if (identified === secret) return;
  const answer = await json(url, 'GET', '/v1/whoami', undefined, options);
  if (secret === token.get()) [identity, identified] = [answer, secret];
}

/** Returns the prefixes for which the token has `scope`. An empty one stands for all accounts or keys. */
export const prefixesOf = (scope) => identity.permissions?.filter((one) => one.scope === scope).map(({ prefix }) => prefix) ?? [''];

/** Returns whether the token has `scope` for this account or key. Without a `name`, it needs the scope without a prefix. */
export const may = (scope, name = '') => prefixesOf(scope).some((prefix) => name.startsWith(prefix));

export const maySome = (scope) => prefixesOf(scope).length > 0;

/** Returns whether the token has `scope` for both accounts of each of these postings. */
export const mayAll = (scope, rows) => rows.every((row) => may(scope, row.debit_account) && may(scope, row.credit_account));
