// The options that select rows or a moment, and their query parameters.

import { type Query, type Source, only, segment } from "./call.js";
import type { Metadata, Transfer } from "./records.js";
import { type Time, isDay, toTime } from "./times.js";

/** Right before `at`, or after the log entry `atIndex`. If `at` is a day, a transfer counts on its `date`. */
export interface Moment {
  at?: Time;
  atIndex?: string;
  /** The zone in which days begin, such as "Europe/Berlin". */
  timeZone?: string;
  by?: "date";
}

/** From `from` to right before `to`. `since` and `until` are other names for them. */
export interface Period {
  from?: Time;
  to?: Time;
  since?: Time;
  until?: Time;
  /** The zone in which days begin, such as "Europe/Berlin". */
  timeZone?: string;
}

/** In a period of days, a transfer counts on its `date`. A list takes days only with `by`. */
export interface StatementFilter extends Period {
  by?: "date";
}

/** The transfers that count. */
export interface TurnoverFilter extends StatementFilter {
  code?: number;
}

/** The conditions that each listed account meets. */
export interface AccountFilter extends Moment {
  ledger?: string;
  prefix?: string;
  ids?: readonly string[];
  status?: "negative" | "frozen" | "closed";
  code?: number;
  metadata?: Metadata;
}

/** The conditions that a posting meets. */
export interface TransactionFilter extends TurnoverFilter {
  account?: string;
  ledger?: string;
  /** The beginning of the id of one of the two accounts. */
  prefix?: string;
  /** A later step, such as a capture, counts as if it had the metadata of its earlier transfer. */
  metadata?: Metadata;
  kind?: Transfer["kind"];
  status?: Transfer["status"];
  side?: "debit" | "credit";
  /** The name of the token that has posted it. */
  author?: string;
  forced?: true;
  /** Selects chargebacks. */
  dispute?: "open" | "won" | "lost" | "any";
  newestFirst?: boolean;
  /** Shows the list after this recent log entry, such as the `index` of an account. */
  atIndex?: string;
}

/** The conditions that each listed transfer meets. */
export interface TransferFilter extends TransactionFilter {
  /** If set, only the own metadata of a transfer counts. True adds all steps of each match, whatever the other conditions are. */
  steps?: boolean;
}

/** Without `by`, a node of 0.1.7 would count days by the time of posting. */
const byDays = (...bounds: (Time | undefined)[]) => (bounds.some(isDay) ? "date" : undefined);

export function momentQuery({ at, atIndex, by, timeZone, ...rest }: Moment): Query {
  only(rest);
  return { at: toTime(at, by), at_index: atIndex, by: by ?? byDays(at), time_zone: timeZone };
}

export function periodQuery({ from, to, since, until, by, timeZone, ...rest }: StatementFilter): Query {
  only(rest);
  if ((from && since) || (to && until)) throw new TypeError("give either from and to, or since and until");
  const [start, end] = [from ?? since, to ?? until];
  return { from: toTime(start, by), to: toTime(end, by), by: by ?? byDays(start, end), time_zone: timeZone };
}

export function turnoverQuery({ code, ...period }: TurnoverFilter): Query {
  return { code, ...periodQuery(period) };
}

function metadataQuery(metadata: Metadata): Query {
  if (Object.values(metadata).some((value) => value == null)) throw new TypeError("a search needs a value for each name of metadata");
  return Object.fromEntries(Object.entries(metadata).map(([name, value]) => [`metadata.${name}`, value]));
}

export function accountQuery({ ledger, prefix, ids, status, code, metadata = {}, ...moment }: AccountFilter): Query {
  return { ledger, prefix, ids: ids?.join(","), status, code, ...metadataQuery(metadata), ...momentQuery(moment) };
}

function postingQuery(filter: TransactionFilter): Query {
  const { account, ledger, prefix, metadata = {}, kind, status, side, author, forced, dispute, newestFirst, atIndex, ...rest } = filter;
  const day = [rest.from, rest.since, rest.to, rest.until].find(isDay);
  if (day && !rest.by) {
    throw new TypeError(`${day} could be the date of a transfer or its day of posting: add by: "date", or write a time such as ${day}T00:00:00Z`);
  }
  const sort = newestFirst ? "-created_at" : undefined;
  const query = { account, ledger, prefix, kind, status, side, author, forced, dispute, sort, at_index: atIndex };
  return { ...query, ...metadataQuery(metadata), ...turnoverQuery(rest) };
}

export function transactionList(filter: TransactionFilter): Source {
  return { path: "/v1/transactions", query: postingQuery(filter) };
}

export function transferList({ steps, ...filter }: TransferFilter): Source {
  const [path, query] = ["/v1/transfers", postingQuery(filter)];
  if (steps == null && Object.keys(filter.metadata ?? {}).length > 0) return { path, query: { ...query, inherit: true } };
  if (steps) return { path, query: { ...query, steps: true } };
  if (filter.account === undefined || filter.ledger !== undefined) return { path, query };
  return { path: `/v1/accounts/${segment(filter.account)}/transfers`, query: { ...query, account: undefined } };
}
