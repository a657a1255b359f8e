// The options that select rows or a moment, and their query parameters.

import { type Query, only, segment } from "./call.js";
import type { Metadata } from "./records.js";
import { type Time, toTime } from "./times.js";

/** Right before `at`, or after the log entry `atIndex`. With `by`, a payment counts on the day of its metadata `date`. */
export interface Moment {
  at?: Time;
  atIndex?: string;
  by?: "date";
}

/** From `from` to right before `to`. `since` and `until` are other names for them. */
export interface Period {
  from?: Time;
  to?: Time;
  since?: Time;
  until?: Time;
}

/** The conditions that each listed account meets. */
export interface AccountFilter extends Moment {
  ledger?: string;
  prefix?: string;
  ids?: readonly string[];
  code?: number;
  metadata?: Metadata;
}

/** The conditions that each listed transfer meets. */
export interface TransferFilter extends Period {
  account?: string;
  ledger?: string;
  /** A search also finds holds and all steps of each match, unless `steps` is false or status, side, code or period is set. */
  metadata?: Metadata;
  steps?: boolean;
  /** `held` lists the open holds of an account. */
  status?: "posted" | "held";
  side?: "debit" | "credit";
  code?: number;
  by?: "date";
  newestFirst?: boolean;
}

export function momentQuery({ at, atIndex, by, ...rest }: Moment): Query {
  only(rest);
  return { at: toTime(at), at_index: atIndex, by };
}

export function periodQuery({ from, to, since, until, ...rest }: Period): Query {
  only(rest);
  if ((from && since) || (to && until)) throw new TypeError("give either from and to, or since and until");
  return { from: toTime(from ?? since), to: toTime(to ?? until) };
}

function metadataQuery(metadata: Metadata): Query {
  if (Object.values(metadata).some((value) => value == null)) throw new TypeError("a search needs a value for each name of metadata");
  return Object.fromEntries(Object.entries(metadata).map(([name, value]) => [`metadata.${name}`, value]));
}

export function accountQuery({ ledger, prefix, ids, code, metadata = {}, ...moment }: AccountFilter): Query {
  return { ledger, prefix, ids: ids?.join(","), code, ...metadataQuery(metadata), ...momentQuery(moment) };
}

/** Returns the path and the query of a list of transfers. */
export function transferList(filter: TransferFilter): { path: string; query: Query } {
  const { account, ledger, metadata = {}, steps, status, side, code, by, newestFirst, ...period } = filter;
  const query: Query = { status, side, code, by, ...metadataQuery(metadata), ...periodQuery(period) };
  if (newestFirst) query.sort = "-created_at";
  const isNarrowed = [status, side, code, query.from, query.to].some((value) => value !== undefined);
  if (steps ?? (Object.keys(metadata).length > 0 && !isNarrowed)) query.steps = true;
  if (account === undefined || ledger !== undefined || query.steps) return { path: "/v1/transfers", query: { ...query, account, ledger } };
  return { path: `/v1/accounts/${segment(account)}/transfers`, query };
}
