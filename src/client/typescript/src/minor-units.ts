// Minor units for nodes of 0.1.7, which know no names such as `amount_minor`, and read digits under the plain name as minor units.

import type { Json } from "./call.js";
import type { Request } from "./fate.js";

const SUFFIX = /_minor$/;
/** During an upgrade, each attempt can reach a node of the other version. */
const RESPELLINGS_MAX = 6;

/**
 * Gives the request the other spelling of its minor units, if a node has refused this one. Returns whether it did.
 * No node reads either spelling as another amount, and an idempotency key takes both for the same request.
 */
export function respell(request: Request, problem: Json): boolean {
  const { body, namedBody, respellings = 0 } = request;
  const errors: Json[] = problem.errors ?? [];
  if (request.isRaw || typeof body !== "string" || respellings === RESPELLINGS_MAX) return false;
  if (namedBody && errors.some(({ detail }) => detail.includes("_minor"))) {
    [request.body, request.namedBody] = [namedBody, undefined];
  } else if (errors.some(({ code, pointer = "" }) => code === "unknown_field" && SUFFIX.test(pointer))) {
    [request.body, request.namedBody] = [JSON.stringify(withPlainNames(JSON.parse(body))), body];
  } else {
    return false;
  }
  request.respellings = respellings + 1;
  return true;
}

function withPlainNames(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withPlainNames);
  if (typeof value !== "object" || value === null) return value;
  const members = Object.entries(value);
  return Object.fromEntries(members.map(([name, member]) => [name.replace(SUFFIX, ""), name === "metadata" ? member : withPlainNames(member)]));
}
