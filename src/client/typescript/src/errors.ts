// The three ways in which a call can fail.

import type { Json } from "./json.js";

/** A call has failed. The subclass tells whether it may have changed something. */
export class QuorateError extends Error {}

/** The call changed nothing, and a repetition at once would be refused too. */
export class Refused extends QuorateError {
  override name = "Refused";
  /** The stable error code, such as `exceeds_credits`. */
  readonly code: string;
  /** No copy of the request can ever succeed. Only this settles an earlier call that has thrown `Unknown`. */
  readonly isFinal: boolean;

  /** `problem` is the problem document of the node. */
  constructor(readonly problem: Json) {
    super(describe(problem));
    this.code = problem.code;
    this.isFinal = problem.final ?? false;
  }
}

/**
 * The token is missing, is not valid, or does not permit the call. The id of a transfer stays free.
 * Test for this class with `instanceof`: its `name` is "Refused", because programs compare that.
 */
export class Unauthorized extends Refused {
  /** Keeps the compiler from taking every `Refused` for this class. */
  readonly isUnauthorized = true;
}

/** No node executed the call in time. It changed nothing, and a repetition may succeed. */
export class Unavailable extends QuorateError {
  override name = "Unavailable";
}

/** The change may have been made, or may still be made. Repeat the call with the same id or idempotency key. */
export class Unknown extends QuorateError {
  override name = "Unknown";

  /** A repetition needs `idempotencyKey`, if its method takes one. */
  constructor(why: string, readonly idempotencyKey?: string) {
    super(why);
  }
}

export function describe(problem: Json): string {
  const details = problem.errors?.map((error: Json) => error.detail).join("; ");
  return `${details || problem.detail} (${problem.code})`;
}

export function toRefusal(problem: Json): Refused {
  return [401, 403, 407].includes(problem.status) ? new Unauthorized(problem) : new Refused(problem);
}
