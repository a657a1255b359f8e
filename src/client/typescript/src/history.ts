// What an event has changed, in the feed and in the history of an account or a payment.

import { type Amount, toDecimal } from "./amounts.js";
import { type Source, only, segment } from "./call.js";
import type { Json } from "./json.js";

/** Some fields of a ledger, an account or a transfer. */
export interface FieldValues {
  asset?: string;
  scale?: number;
  timeZone?: string;
  /** The first open day of a ledger. */
  closedBefore?: string;
  /** The digest that a close of a ledger has got. */
  digest?: string;
  limits?: { debitsMustNotExceedCredits: boolean; creditsMustNotExceedDebits: boolean };
  normalSide?: "debit" | "credit";
  creditLimit?: Amount;
  closed?: boolean;
  frozen?: "debits" | "credits" | "both" | "none";
  kind?: "transfer" | "hold" | "adjust" | "capture" | "void" | "refund";
  status?: "posted" | "held" | "captured" | "voided" | "expired" | "adjusted";
  debitAccount?: string;
  creditAccount?: string;
  amount?: Amount;
  change?: Amount;
  remaining?: Amount;
  expiresAt?: string;
  of?: string;
  keep?: boolean;
  excess?: boolean;
  linked?: boolean;
  name?: string;
  role?: "fee" | "split";
  partOf?: string;
  forced?: boolean;
  reversal?: boolean;
  dispute?: "open" | "won" | "lost" | "withdrawn";
  code?: number;
  metadata?: Record<string, string>;
}

/** The effect of an event on one object. */
export interface ObjectChange {
  object: "ledger" | "account" | "transfer";
  /** Null for an earlier transfer whose period file is missing. */
  id: string | null;
  /** The id of the event that has created the object. */
  origin: string;
  ledger: string;
  /** The values that were replaced, without the fields that had none. Null for a new object. */
  before: FieldValues | null;
  after: FieldValues;
}

/** An event in a history. `author` is the name of the token, if there was one. */
export interface Fact {
  id: string;
  kind: string;
  time: string;
  author: string | null;
  changes: ObjectChange[];
  /** What the cluster has not recorded or cannot read, such as "author" or "before.credit_limit". */
  unknown: string[];
}

export interface HistoryOptions {
  newestFirst?: boolean;
  limit?: number;
}

const AMOUNTS = ["amount", "change", "remaining", "credit_limit"];

export function historyList(resource: string, id: string, { newestFirst, ...rest }: Omit<HistoryOptions, "limit">): Source {
  only(rest);
  return { path: `/v1/${resource}/${segment(id)}/history`, query: { sort: newestFirst ? "-time" : undefined } };
}

function toValues(row: Json, scale: number): FieldValues {
  const values: Json = {};
  for (const name of Object.keys(row)) {
    let value = row[name];
    if (AMOUNTS.includes(name)) value = toDecimal(value, scale);
    if (name === "limits") value = toValues(value, scale);
    values[name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())] = value;
  }
  return values;
}

function toObjectChange({ object, id, origin, ledger, scale, before, after }: Json): ObjectChange {
  return { object, id: id ?? null, origin, ledger, before: before ? toValues(before, scale) : null, after: toValues(after, scale) };
}

export function toFact({ id, kind, time, author, changes, unknown }: Json): Fact {
  return { id, kind, time, author: author ?? null, changes: changes.map(toObjectChange), unknown: unknown ?? [] };
}
