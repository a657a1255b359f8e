// Client of Quorate, a replicated ledger and key-value store. The manual is docs/clients.md in its repository.

import { Caller, type Options } from "./call.js";
import { Client } from "./client.js";
import { fixedToken } from "./token.js";
import { type Reply, type Transport, concatenate } from "./transport.js";

export {
  type Amount, type Available, type BankFee, type Fee, type MinorUnits, type Owed, type Spendable, type Split,
  available, minorUnits, owed, spendable,
} from "./amounts.js";
export type { Level, Options } from "./call.js";
export type { Client } from "./client.js";
export { QuorateError, Refused, Unauthorized, Unavailable, Unknown } from "./errors.js";
export { escapeKey, unescapeKey } from "./escaped.js";
export type { AccountFilter, Moment, Period, StatementFilter, TransactionFilter, TransferFilter, TurnoverFilter } from "./filters.js";
export type { Fact, FieldValues, HistoryOptions, ObjectChange } from "./history.js";
export type { Comparison, KeyTransaction, Operation, OperationResult } from "./key-transactions.js";
export { type Lock, LockLost } from "./lock.js";
export type {
  Account, BatchResult, Change, CodeSums, Entry, Event, Group, KeyHistory, Lease, Ledger, LedgerClose, Listing, Metadata, NewPosting,
  NewTransaction, NewTransfer, Page, Posting, Response, Side, SkippedPosting, StatementLine, Sums, Transaction, Transfer, TrialBalance,
  Turnover,
} from "./records.js";
export type { Duration, Time } from "./times.js";

function toReply(response: globalThis.Response): Reply {
  async function* pieces() {
    const reader = response.body?.getReader();
    for (let chunk; (chunk = await reader?.read()) && !chunk.done; ) yield chunk.value;
  }
  async function content(onProgress: () => void) {
    const all = [];
    for await (const piece of pieces()) {
      all.push(piece);
      onProgress();
    }
    return concatenate(all);
  }
  return { status: response.status, header: (name) => response.headers.get(name) ?? undefined, content, pieces };
}

/** `fetch` does not tell whether a failed request was sent, so each failure of a write leaves its outcome unknown. */
const transport: Transport = ({ origin }, { method, target, headers, body }) => {
  const ending = new AbortController();
  const sent = fetch(origin + target, { method, headers, body: body as BodyInit, signal: ending.signal, cache: "no-store", redirect: "manual" });
  // Only the browser knows its connections.
  return { reply: sent.then(toReply), mayBeSent: () => true, abort: () => ending.abort(), closeIdle: () => {} };
};

/** Creates a client. `endpoints` are the URLs of the nodes, as a list or separated by commas. It connects at the first request. */
export function connect(endpoints: string | readonly string[], { token, tokenFile, ca, ...options }: Options = {}): Client {
  if (tokenFile !== undefined || ca !== undefined) throw new TypeError("only Node.js can read the files tokenFile and ca");
  return new Client(new Caller(transport, endpoints, fixedToken(token), options));
}
