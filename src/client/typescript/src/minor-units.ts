// Minor units for nodes of 0.1.7, which know no names such as `amount_minor`, and read digits under the plain name as minor units.
// No node reads either spelling as another amount, and an idempotency key takes both for the same request.

import type { Request } from "./fate.js";
import type { Json } from "./json.js";

const SUFFIX = /_minor$/;
const MIXED = "a node and its leader have different versions, and share no spelling of minor units: write a decimal amount, or list all nodes";

/** Gives the request the plain names if a node does not know those of its minor units. Returns whether it did. */
export function dropNames(request: Request, { errors = [] }: Json): boolean {
  const { body, namedBody, isRaw } = request;
  const isUnknown = errors.some(({ code, pointer = "" }: Json) => code === "unknown_field" && SUFFIX.test(pointer));
  if (!isUnknown || isRaw || typeof body !== "string" || namedBody) return false;
  [request.body, request.namedBody] = [JSON.stringify(withPlainNames(JSON.parse(body))), body];
  return true;
}

/** Undoes `dropNames` if a node demands the names. Returns the problem, which is then a passing one: the leader takes one spelling. */
export function restoreNames(request: Request, problem: Json): Json {
  if (!request.namedBody || !problem.errors?.some(({ detail }: Json) => detail.includes("_minor"))) return problem;
  [request.body, request.namedBody] = [request.namedBody, undefined];
  return { ...problem, retryable: true, detail: MIXED, errors: [] };
}

function withPlainNames(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withPlainNames);
  if (typeof value !== "object" || value === null) return value;
  const members = Object.entries(value);
  return Object.fromEntries(members.map(([name, member]) => [name.replace(SUFFIX, ""), name === "metadata" ? member : withPlainNames(member)]));
}
