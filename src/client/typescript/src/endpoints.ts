// Chooses the endpoint for a request. The client finds the leader among its endpoints, and follows no other URL.

import type { Reply } from "./transport.js";

/** The search for the leader avoids a failed endpoint for this multiple of the time that the failure has cost, and at least for a second. */
const AVOIDANCE_FACTOR = 30;

/** Returns undefined for a text that is not the URL of a node. */
function toEndpoint(text: string): URL | undefined {
  try {
    const url = new URL(text);
    return /^https?:\/\/[^/?#@\s]+\/?$/.test(text) && url.pathname === "/" ? url : undefined;
  } catch {
    return undefined;
  }
}

export class Endpoints {
  readonly all: URL[];
  #forLeader = 0;
  #forAnyNode = 0;
  #leaderId = "";
  /** The endpoints that have forwarded a request to this leader. Each is tried once, so the search ends if the leader is not listed. */
  readonly #forwarders = new Set<number>();
  readonly #avoidedUntil: number[];

  constructor(endpoints: string | readonly string[]) {
    const texts = (typeof endpoints === "string" ? endpoints.match(/[^,\s]+/g) : endpoints) ?? [];
    this.all = texts.flatMap((text) => toEndpoint(text) ?? []);
    // The message does not show the endpoints, because they may contain a password.
    if (texts.length === 0 || this.all.length < texts.length) {
      throw new TypeError("endpoints must be URLs such as http://127.0.0.1:7001, without a user or a path");
    }
    this.#avoidedUntil = this.all.map(() => 0);
  }

  /** Returns the endpoint at which a call begins. */
  first(needsLeader: boolean): number {
    return needsLeader ? this.#forLeader : this.#forAnyNode;
  }

  /** Returns the next endpoint. Later calls also begin there. */
  leave(endpoint: number): number {
    const following = (endpoint + 1) % this.all.length;
    if (this.#forLeader === endpoint) this.#forLeader = following;
    if (this.#forAnyNode === endpoint) this.#forAnyNode = following;
    return following;
  }

  /** Notes that no node has answered at `endpoint`. The followers may still reach a leader that this client cannot. */
  avoid(endpoint: number, lostMilliseconds: number): void {
    this.#avoidedUntil[endpoint] = performance.now() + Math.max(1000, AVOIDANCE_FACTOR * lostMilliseconds);
  }

  /** Moves towards the leader if `endpoint` has forwarded a request. */
  answered(endpoint: number, reply: Reply): void {
    const servedBy = reply.header("quorate-served-by");
    if (servedBy === undefined || (reply.header("quorate-node") ?? servedBy) === servedBy || endpoint !== this.#forLeader) return;
    if (servedBy !== this.#leaderId) this.#forwarders.clear();
    this.#leaderId = servedBy;
    this.#forwarders.add(endpoint);
    const now = performance.now();
    const candidates = [...this.all.keys()].filter((other) => !this.#forwarders.has(other) && this.#avoidedUntil[other]! <= now);
    if (candidates.length === 0) return;
    const advertised = toEndpoint(reply.header("quorate-leader-url") ?? "")?.origin;
    this.#forLeader = candidates.find((other) => this.all[other]!.origin === advertised) ?? candidates[0]!;
  }
}
