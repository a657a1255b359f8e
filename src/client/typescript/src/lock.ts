// Locks. Each contender writes a key with a lease, and the oldest key holds the lock.

import { type Caller, keyed, segment, sleep } from "./call.js";
import { QuorateError, Refused } from "./errors.js";
import { escapeKey, unescapeKey } from "./escaped.js";
import { toDuration } from "./times.js";

/** Milliseconds for which a read of the key can delay a release. */
const KEY_CHECK_MAX = 2000;

/** The lock has ended too early, so another client may have held it meanwhile. */
export class LockLost extends QuorateError {
  override name = "LockLost";
}

/** A held lock. */
export interface Lock {
  /** The fencing number. It is greater for each later holder. */
  readonly revision: bigint;
  /** True if no renewal was confirmed within the TTL, or if the lease or the key is gone. It then stays true. */
  readonly lost: boolean;
  /** Aborts when the lock is lost. */
  readonly signal: AbortSignal;
  /** Throws `LockLost` if the lock is lost. */
  check(): void;
}

export async function locked<T>(caller: Caller, name: string, ttl: number, signal: AbortSignal | undefined, work: (lock: Lock) => T | Promise<T>): Promise<T> {
  segment(name);
  // The contender finds its key in the queue by the spelling of the node.
  if (caller.escapesKeys) name = escapeKey(unescapeKey(name));
  // The time counts from the sending, because the answer may have been delayed.
  let until = performance.now() + ttl * 1000;
  const lease: string = (await caller.call("POST", "/v1/leases", { body: { ttl: toDuration(ttl) }, headers: keyed() })).id;
  const [loss, release] = [new AbortController(), new AbortController()];
  const lose = () => loss.abort(new LockLost(`the lock ${name} is lost: its key was deleted, or its lease has ended or was not renewed in time`));
  const key = `${name}/${BigInt(lease).toString(16)}`;
  const timeToRenewal = () => until - (ttl * 2000) / 3 - performance.now();
  /** The tag of the write that created the key. */
  let created: string | undefined;
  let isHeld = false;

  // The clock decides, because a busy event loop delays timers.
  function isLost(): boolean {
    if (isHeld && performance.now() >= until) lose();
    return loss.signal.aborted;
  }

  function check(): void {
    if (isLost()) throw loss.signal.reason;
  }

  async function keep(): Promise<void> {
    for (;;) {
      await sleep(Math.max(50, timeToRenewal()), release.signal);
      if (release.signal.aborted || isLost()) return;
      try {
        await renew({ timeout: isHeld ? until - performance.now() : (ttl * 2000) / 3, signal: release.signal });
      } catch {
        continue;
      }
      if (created && (await lacksKey(release.signal)) && !release.signal.aborted) lose();
    }
  }

  async function renew(limits: { timeout?: number; signal?: AbortSignal }): Promise<void> {
    try {
      const sent = await caller.confirm("POST", `/v1/leases/${lease}/renew`, limits);
      if (!isLost()) until = Math.max(until, sent + ttl * 1000);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      if (!release.signal.aborted) lose();
    }
  }

  /** True if the key is known to have been deleted, which gives the lock to the next contender. */
  async function lacksKey(signal?: AbortSignal): Promise<boolean> {
    const timeout = Math.min((ttl * 1000) / 3, KEY_CHECK_MAX);
    try {
      return (await caller.call("GET", `/v1/kv/${segment(key)}`, { query: { consistency: "leader" }, timeout, signal })).create_index !== created;
    } catch (error) {
      return error instanceof Refused && error.code === "key_not_found";
    }
  }

  async function acquire(): Promise<bigint> {
    const query = { prefix: `${name}/`, consistency: "leader" };
    const put = { query: { lease }, body: new Uint8Array(), headers: { ...keyed(), "if-none-match": "*" } };
    created = (await caller.call("PUT", `/v1/kv/${segment(key)}`, put)).mod_index;
    for (;;) {
      const { rows, since } = await caller.list(query);
      rows.sort((one, other) => Number(BigInt(one.create_revision ?? 1) - BigInt(other.create_revision ?? 1)));
      const place = rows.findIndex((row) => row.key === key);
      if (place < 0) throw new LockLost(`the lock ${name} is lost: its key ${key} was deleted`);
      check();
      signal?.throwIfAborted();
      if (place === 0) {
        // A silent node may have used up the TTL. That is no loss, because the work has not begun.
        if (timeToRenewal() < 0) await renew({ signal });
        isHeld = true;
        check();
        return BigInt(rows[0]!.create_revision);
      }
      const permanent = rows.slice(0, place).find((row) => row.lease === undefined);
      if (permanent) console.warn(`the key ${JSON.stringify(permanent.key)} has no lease, and blocks the lock until it is deleted`);
      // Each contender waits only for the one before it. Only the next holder also watches its own key; for the others, the
      // renewal checks it. So a release reaches only one of them.
      const ahead: string = rows[place - 1]!.key;
      const watched = place === 1 ? query : { ...query, prefix: ahead };
      try {
        for await (const { kind, data } of caller.events("/v1/kv-watch", watched, since, signal)) {
          if ((kind === "delete" && [ahead, key].includes(data.key)) || isLost()) break;
        }
      } catch (error) {
        if (!(error instanceof Refused && error.code === "history_compacted")) throw error;
      }
    }
  }

  void keep();
  let result: T;
  try {
    result = await work({ revision: await acquire(), get lost() { return isLost(); }, signal: loss.signal, check });
  } finally {
    // The time of the release itself does not count, because the work is done.
    const seemsHeld = isHeld && !isLost();
    isHeld = false;
    release.abort();
    if (seemsHeld && (await lacksKey())) lose();
    await caller.call("DELETE", `/v1/leases/${lease}`, { headers: keyed() }).catch((error) => {
      // After other errors the lease ends by itself. They would seem to be errors of the work.
      if (error instanceof Refused && error.code === "lease_not_found") lose();
    });
  }
  check();
  return result;
}
