// The conditions, operations and results of a transaction on keys.

import { only } from "./call.js";
import type { Json } from "./json.js";
import { type Entry, toBytes, toEntry } from "./records.js";
import { type Duration, toDuration } from "./times.js";

/** A condition on a key. It has one of `exists`, `value` and `tag`. */
export interface Comparison {
  key: string;
  exists?: boolean;
  value?: string | Uint8Array;
  tag?: string;
}

/** `put` has a key and a value. `get` and `delete` have a key or a prefix. */
export interface Operation {
  op: "put" | "get" | "delete";
  key?: string;
  value?: string | Uint8Array;
  prefix?: string;
  ttl?: Duration;
  lease?: string;
  /** Lets `delete` take the empty prefix, and so delete every key. */
  force?: boolean;
}

/** The new `tag` after `put`, the `entries` of `get`, or the number of `deleted` keys. */
export interface OperationResult {
  tag: string | null;
  entries: Entry[];
  deleted: number;
}

/** Whether all conditions held, and a result for each operation of the executed branch. */
export interface KeyTransaction {
  succeeded: boolean;
  results: OperationResult[];
  index: string;
}

function valueFields(value: string | Uint8Array | undefined): Json {
  if (value === undefined || typeof value === "string") return { value };
  return { value: btoa(Array.from(toBytes(value), (byte) => String.fromCharCode(byte)).join("")), encoding: "base64" };
}

export function comparisonRow({ key, exists, value, tag, ...rest }: Comparison): Json {
  only(rest);
  return { key, exists, mod_index: tag, ...valueFields(value) };
}

export function operationRow({ op, key, value, prefix, ttl, lease, force, ...rest }: Operation): Json {
  only(rest);
  return { op, key, prefix, ttl: toDuration(ttl), lease, force: force || undefined, ...valueFields(value) };
}

export function toKeyTransaction({ succeeded, results, index }: Json): KeyTransaction {
  const toResult = (row: Json) => ({ tag: row.mod_index ?? null, entries: (row.keys ?? []).map(toEntry), deleted: row.deleted ?? 0 });
  return { succeeded, results: results.map(toResult), index };
}
