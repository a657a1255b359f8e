// Locks. Each contender writes a key with a lease, and the oldest key holds the lock.

import { type Caller, QuorateError, Refused, keyed, segment, sleep } from "./call.js";
import { toDuration } from "./records.js";

/** The lock has ended too early, so another client may have held it meanwhile. */
export class LockLost extends QuorateError {
  override name = "LockLost";
}

/** A held lock. */
export interface Lock {
  /** The fencing number. It is greater for each later holder. */
  readonly revision: bigint;
  /** True if no renewal was confirmed within the TTL, or if the lease has ended. It then stays true. */
  readonly lost: boolean;
  /** Aborts when the lock is lost. */
  readonly signal: AbortSignal;
  /** Throws `LockLost` if the lock is lost. */
  check(): void;
}

export async function locked<T>(caller: Caller, name: string, ttl: number, signal: AbortSignal | undefined, work: (lock: Lock) => T | Promise<T>): Promise<T> {
  segment(name);
  // The time counts from the sending, because the answer may have been delayed.
  let until = performance.now() + ttl * 1000;
  const lease: string = (await caller.call("POST", "/v1/leases", { body: { ttl: toDuration(ttl) }, headers: keyed() })).id;
  const [loss, release] = [new AbortController(), new AbortController()];
  const lose = () => loss.abort(new LockLost(`the lock ${name} is lost: its lease has ended or was not renewed in time`));

  // The clock decides, because a busy event loop delays timers.
  function isLost(): boolean {
    if (!release.signal.aborted && performance.now() >= until) lose();
    return loss.signal.aborted;
  }

  function check(): void {
    if (isLost()) throw loss.signal.reason;
  }

  async function renew(): Promise<void> {
    for (;;) {
      await sleep(Math.max(50, until - (ttl * 2000) / 3 - performance.now()), release.signal);
      if (release.signal.aborted || isLost()) return;
      const sent = performance.now();
      try {
        await caller.call("POST", `/v1/leases/${lease}/renew`, { timeout: until - sent, signal: release.signal });
        if (!isLost()) until = sent + ttl * 1000;
      } catch (error) {
        if (error instanceof Refused && !release.signal.aborted) lose();
      }
    }
  }

  async function acquire(): Promise<bigint> {
    const [key, query] = [`${name}/${BigInt(lease).toString(16)}`, { prefix: `${name}/`, consistency: "leader" }];
    await caller.call("PUT", `/v1/kv/${segment(key)}`, { query: { lease }, body: new Uint8Array(), headers: { ...keyed(), "if-none-match": "*" } });
    for (;;) {
      const { rows, index } = await caller.list(query);
      if (!rows.some((row) => row.key === key)) throw new LockLost(`the lock ${name} is lost: its key ${key} was deleted`);
      check();
      signal?.throwIfAborted();
      const oldest = rows.reduce((one, other) => (BigInt(other.create_revision) < BigInt(one.create_revision) ? other : one));
      if (oldest.key === key) return BigInt(oldest.create_revision);
      try {
        for await (const { kind } of caller.events("/v1/kv-watch", query, index, signal)) if (kind === "delete" || isLost()) break;
      } catch (error) {
        if (!(error instanceof Refused && error.code === "history_compacted")) throw error;
      }
    }
  }

  void renew();
  let result: T;
  try {
    result = await work({ revision: await acquire(), get lost() { return isLost(); }, signal: loss.signal, check });
  } finally {
    // The time of the release itself does not count, because the work is done.
    isLost();
    release.abort();
    await caller.call("DELETE", `/v1/leases/${lease}`, { headers: keyed() }).catch((error) => {
      // After other errors the lease ends by itself. They would seem to be errors of the work.
      if (error instanceof Refused && error.code === "lease_not_found") lose();
    });
  }
  check();
  return result;
}
