// What the client needs of Node.js or a browser.

/** An answer. Only one of the two methods for its body can be called. */
export interface Reply {
  status: number;
  header(name: string): string | undefined;
  /** Reads the whole body, and calls `onProgress` for each piece. */
  content(onProgress: () => void): Promise<Uint8Array>;
  pieces(): AsyncIterable<Uint8Array>;
}

/** A request on its way. An `AbortSignal` for each one would cost a large part of the time of a call. */
export interface Exchange {
  reply: Promise<Reply>;
  /** False while it is certain that nothing was sent. */
  mayBeSent(): boolean;
  /** Lets `reply` or the reading of its body fail. */
  abort(): void;
  /** Closes the idle connections to the same endpoint. */
  closeIdle(): void;
}

export interface Message {
  method: string;
  /** The path and the query. */
  target: string;
  headers: Record<string, string>;
  body: string | Uint8Array | undefined;
}

/** Sends a request once, and follows no redirection. */
export type Transport = (endpoint: URL, message: Message) => Exchange;

export function concatenate(pieces: Uint8Array[]): Uint8Array {
  const content = new Uint8Array(pieces.reduce((length, piece) => length + piece.length, 0));
  let offset = 0;
  for (const piece of pieces) {
    content.set(piece, offset);
    offset += piece.length;
  }
  return content;
}

/** In a request, this header asks the node for a mark after the body. In the answer, it has that mark. */
export const END_MARK = "quorate-end-mark";

/** Removes the mark from an answer that has one. Fails if the body lacks it, because a proxy can end a cut body like a whole one. */
export function withoutEndMark(reply: Reply, body: Uint8Array): { reply: Reply; content: Uint8Array } {
  const mark = reply.header(END_MARK);
  if (!mark) return { reply, content: body };
  const content = body.subarray(0, body.length - mark.length);
  if (new TextDecoder().decode(body.subarray(content.length)) !== mark) throw new Error("the answer is incomplete");
  const header = (name: string) => {
    const value = name === END_MARK ? undefined : reply.header(name);
    return value && name === "content-length" ? String(content.length) : value;
  };
  return { reply: { ...reply, header }, content };
}

/** A timer with a longer time would fire at once. */
export const TIMER_MAX = 2 ** 31 - 1;

/** Ends one attempt when its time has passed, or when the caller aborts. */
export class Limit {
  hasEnded = false;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly exchange: Exchange, private readonly signal?: AbortSignal) {
    signal?.addEventListener("abort", this.end);
  }

  readonly end = (): void => {
    this.hasEnded = true;
    this.exchange.abort();
  };

  /** Sets the remaining milliseconds. Without an argument, there is no limit. */
  set(milliseconds?: number, onEnd = this.end): void {
    clearTimeout(this.#timer);
    if (milliseconds !== undefined) this.#timer = setTimeout(onEnd, Math.min(Math.ceil(milliseconds), TIMER_MAX));
  }

  clear(): void {
    this.set();
    this.signal?.removeEventListener("abort", this.end);
  }
}
