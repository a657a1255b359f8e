// Combines the failed attempts of a call into its outcome.

import { type QuorateError, Unavailable, Unknown, describe, toRefusal } from "./errors.js";
import type { Json } from "./json.js";
import type { Limit, Message, Reply } from "./transport.js";

/** Marks headers whose idempotency key the client has made, so that no earlier call can have used it. */
export const HAS_MADE_KEY = Symbol();

/** The parts of a request that all attempts share. */
export interface Request extends Message {
  isStream: boolean;
  needsLeader: boolean;
  /** The answer need not be JSON. */
  isRaw: boolean;
  isRepeatable: boolean;
  /** A read whose work can grow with the books. */
  isReport: boolean;
  /** The body as the call has written it, while `body` has the spelling of `dropNames`. */
  namedBody?: string;
}

/** An answer of any program. The body of a stream is still to be read, and `limit` can end it. */
export interface Received {
  reply: Reply;
  content: Uint8Array;
  limit: Limit;
}

/** What an answer says about one call. `received` can also answer others. */
interface Answer {
  status: number;
  isSuccess: boolean;
  data: Json | undefined;
  warning: string | undefined;
  retryAfter: string | undefined;
  received: Received;
}

/** Why an attempt has no answer. */
export interface Failure {
  why: string;
  isTimeout: boolean;
  mayBeSent: boolean;
}

/** One exchange with an endpoint. It has an answer or a failure. */
export interface Attempt {
  endpoint: number;
  began: number;
  token: string | undefined;
  answer?: Answer;
  failure?: Failure;
}

/** After an attempt that may have been applied, the outcome stays unknown until a later answer proves it. */
export class Fate {
  /** The failure of the first attempt that may have been applied. */
  #doubt = "";
  #why = "";
  #wasAnswered = false;
  /** The endpoints at which another program than a node has refused the request. */
  #refusing: number[] = [];

  constructor(private readonly request: Request, private readonly endpoints: number) {}

  get mayRepeat(): boolean {
    return this.request.isRepeatable || !this.#doubt;
  }

  /** Adds an attempt without an answer. */
  broke({ why, isTimeout, mayBeSent }: Failure): void {
    // An answer says more than an error, and an error more than a timeout: the last attempt can have only milliseconds.
    if (!this.#why || !(this.#wasAnswered || isTimeout)) this.#why = why;
    if (mayBeSent) this.#mayBeApplied(why);
  }

  /** Adds the error of a node. Throws the outcome if a repetition would get the same answer. */
  nodeAnswered(status: number, problem: Json): void {
    [this.#why, this.#wasAnswered, this.#refusing] = [describe(problem), true, []];
    const isPassing = problem.retryable || status >= 500 || (status === 421 && problem.code !== "wrong_host");
    const { headers } = this.request;
    if (problem.outcome !== "not_applied") {
      this.#mayBeApplied(this.#why);
    } else if (!isPassing) {
      // An earlier attempt may still be on its way, and succeed in a later state.
      throw this.#doubt && !problem.final ? new Unknown(`${this.#doubt}; then ${this.#why}`, headers["idempotency-key"]) : toRefusal(problem);
    } else if (problem.code === "read_timeout" && this.request.isReport) {
      // A repetition would begin the same work again, with no more time.
      throw this.end();
    } else if (problem.code === "idempotency_keys_full" && !this.#doubt && HAS_MADE_KEY in headers) {
      // No attempt can have been applied, so a single one without the key cannot execute the write twice.
      delete headers["idempotency-key"];
      this.request.isRepeatable = false;
    }
  }

  /** Adds the answer of another program, such as a proxy. Throws the refusal if all endpoints refuse. */
  strangerAnswered(endpoint: number, url: string, status: number): void {
    [this.#why, this.#wasAnswered] = [`${url} answers HTTP ${status}, but not as a node of Quorate does`, true];
    // A proxy may have forwarded the request before it failed or stopped waiting.
    const mayBeForwarded = status < 400 || status >= 500 || [408, 499].includes(status);
    // It may also have sent the request twice. Without an id or a key, the first copy can cause the refusal of the second.
    const mayBeSecondCopy = !this.request.isRepeatable && [404, 409, 410, 412, 422].includes(status);
    if (mayBeForwarded || mayBeSecondCopy) this.#mayBeApplied(this.#why);
    else if (![404, 421, 425, 429].includes(status)) this.#refusing.push(endpoint);
    if (new Set(this.#refusing).size === this.endpoints && !this.#doubt) {
      throw toRefusal({ code: `http_${status}`, status, detail: this.#why, outcome: "not_applied" });
    }
  }

  /** Returns the outcome if no further attempt follows. */
  end(): QuorateError {
    if (this.#doubt) return new Unknown(this.#doubt, this.request.headers["idempotency-key"]);
    return new Unavailable(this.#why || "the timeout is too short for a request");
  }

  #mayBeApplied(failure: string): void {
    if (this.request.method !== "GET") this.#doubt ||= failure;
  }
}
