// Reads server-sent events, in every form that the HTML standard permits. A proxy can add comments or change the line ends.

/** The state of one stream. */
export class EventParser {
  readonly #decoder = new TextDecoder();
  readonly #fields = new Map<string, string>();
  #line = "";
  #followsReturn = false;

  /** Yields each event that `chunk` completes. Every event of a node has an id, a kind and data. */
  *read(chunk: Uint8Array): Generator<{ id: string; kind: string; data: string }, void> {
    for (const line of this.#lines(chunk)) {
      if (line) {
        const name = line.split(":", 1)[0]!;
        const value = line.slice(name.length + 1).replace(/^ /, "");
        const continues = name === "data" && this.#fields.has(name);
        this.#fields.set(name, continues ? `${this.#fields.get(name)}\n${value}` : value);
      } else {
        const [id, kind, data] = ["id", "event", "data"].map((name) => this.#fields.get(name));
        this.#fields.clear();
        if (id !== undefined && kind !== undefined && data !== undefined) yield { id, kind, data };
      }
    }
  }

  #lines(chunk: Uint8Array): string[] {
    const text = this.#decoder.decode(chunk, { stream: true });
    const lines = text.split(/\r\n|\r|\n/);
    // A chunk can end between the two bytes of a line end.
    if (this.#followsReturn && text.startsWith("\n")) lines.shift();
    if (text) this.#followsReturn = text.endsWith("\r");
    lines[0] = this.#line + lines[0];
    this.#line = lines.pop()!;
    return lines;
  }
}
