// Limits the calls in flight. Further calls wait in the order of their arrival.

import { Unavailable } from "./errors.js";
import { TIMER_MAX } from "./transport.js";

const CALLS_MAX = 64;

export class Turns {
  #free = CALLS_MAX;
  /** A set keeps the order of insertion, and a call can leave it from any place. */
  readonly #waiting = new Set<() => void>();

  /** Runs `work` in its turn. Throws `Unavailable` if that turn has not come within `milliseconds`. */
  async run<T>(milliseconds: number, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await this.#wait(milliseconds, signal);
    try {
      return await work();
    } finally {
      this.#free++;
      if (this.#waiting.size > 0) this.#passOn();
    }
  }

  #passOn(): void {
    for (const wake of this.#waiting) {
      wake();
      if (this.#free === 0) return;
    }
  }

  #wait(milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    const until = performance.now() + milliseconds;
    return new Promise((resolve, reject) => {
      const leave = () => {
        this.#waiting.delete(wake);
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
      };
      const giveUp = () => {
        leave();
        const why = `the request was not sent, because ${CALLS_MAX} earlier calls of this client were still in flight`;
        reject(signal?.aborted ? signal.reason : new Unavailable(why));
      };
      const wake = () => {
        // The clock decides, because a busy event loop delays timers.
        if (performance.now() >= until) return giveUp();
        leave();
        this.#free--;
        resolve();
      };
      const timer = setTimeout(giveUp, Math.min(milliseconds, TIMER_MAX));
      signal?.addEventListener("abort", giveUp);
      this.#waiting.add(wake);
    });
  }
}
