// Watches a node during a report. Its silence cannot show whether the node works or has failed, so a probe on another connection does.

import type { Exchange, Transport } from "./transport.js";

/** Calls `onFailure` if the node has given no sign of life for `share` milliseconds. */
export class Probes {
  #timer?: ReturnType<typeof setTimeout>;
  #probe?: Exchange;

  constructor(
    private readonly transport: Transport,
    private readonly url: URL,
    private readonly needsLeader: boolean,
    private readonly share: number,
    private readonly onFailure: () => void,
  ) {
    this.postpone();
  }

  /** Notes a sign of life. */
  postpone(): void {
    this.stop();
    this.#timer = setTimeout(() => void this.#ask(), this.share / 2);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#probe?.abort();
    this.#probe = undefined;
  }

  async #ask(): Promise<void> {
    this.#timer = setTimeout(this.onFailure, this.share / 2);
    const target = this.needsLeader ? "/readyz?exclude=shared" : "/readyz?exclude=leader";
    const probe = (this.#probe = this.transport(this.url, { method: "GET", target, headers: { accept: "*/*" }, body: undefined }));
    // A proxy that refuses the probe says nothing against its node.
    const isReady = await probe.reply.then((reply) => reply.content(() => {}).then(() => reply.status < 500)).catch(() => false);
    if (this.#probe !== probe) return;
    this.#probe = undefined;
    if (isReady) this.postpone();
  }
}
