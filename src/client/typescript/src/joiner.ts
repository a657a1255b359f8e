// Joins the calls that arrive while a request is on its way, so that they share the next one.
//
// Only the first attempt of a call is shared. If that does not settle the call, it goes on alone, so the rules for repetitions and outcomes
// need not know of joining.

/** Longest time for which a request holds up later calls. A distant or frozen node therefore has several requests at once. */
export const WAIT_MAX = 10;
/** Milliseconds for which nothing is joined after a node or a proxy has refused that. */
const PAUSE = 60_000;

/** Runs `work` after the calls that were just answered have gone on. Browsers lack `setImmediate`. */
const soon: (work: () => void) => unknown = globalThis.setImmediate ?? ((work: () => void) => setTimeout(work));

/** Sends the calls with these texts, and gives up at `deadline`. Returns the attempt of each, or none if they must go alone. */
type Send<Attempt> = (texts: string[], deadline: number) => Promise<Attempt[]>;

/** The calls of one request. */
interface Group<Attempt> {
  texts: string[];
  wakers: ((attempt: Attempt | undefined | Promise<never>) => void)[];
  deadline: number;
  timer: ReturnType<typeof setTimeout>;
}

export class Joiner<Attempt> {
  /** The number of the newest request. Later calls wait for it until `#busyUntil`, in the open group. */
  #newest = 0;
  #busyUntil = 0;
  #open?: Group<Attempt>;
  #pausedUntil = 0;

  constructor(private readonly send: Send<Attempt>) {}

  /** Lets all calls go alone for a while. */
  pause(): void {
    this.#pausedUntil = performance.now() + PAUSE;
  }

  /** Returns the first attempt of a call, unless it must go alone. Without a promise, it goes at once. */
  join(text: () => string, deadline: number): Promise<Attempt | undefined> | undefined {
    const now = performance.now();
    if (now < this.#pausedUntil || (now >= this.#busyUntil && !this.#open)) return undefined;
    const group = (this.#open ??= { texts: [], wakers: [], deadline, timer: setTimeout(this.#close, this.#busyUntil - now) });
    group.texts.push(text());
    group.deadline = Math.min(group.deadline, deadline);
    return new Promise((wake) => group.wakers.push(wake));
  }

  /** Lets later calls wait for the attempts of a call that goes alone. */
  async alone<T>(attempts: Promise<T>): Promise<T> {
    const number = this.#begin();
    try {
      return await attempts;
    } finally {
      // The next call of a lone caller must not wait.
      if (this.#open) soon(() => this.#end(number));
      else this.#end(number);
    }
  }

  #begin(): number {
    this.#busyUntil = performance.now() + WAIT_MAX;
    return ++this.#newest;
  }

  #end(number: number): void {
    if (number !== this.#newest) return;
    this.#busyUntil = 0;
    if (this.#open) void this.#close();
  }

  readonly #close = async (): Promise<void> => {
    const { texts, wakers, deadline, timer } = this.#open!;
    this.#open = undefined;
    clearTimeout(timer);
    const number = this.#begin();
    try {
      const attempts = texts.length > 1 ? await this.send(texts, deadline) : [];
      wakers.forEach((wake, place) => wake(attempts[place]));
    } catch (error) {
      wakers.forEach((wake) => wake(Promise.reject(error)));
    }
    // However long the request has taken, the calls that follow its own must find each other.
    if (number === this.#newest) this.#busyUntil = performance.now() + WAIT_MAX;
    soon(() => this.#end(number));
  };
}
