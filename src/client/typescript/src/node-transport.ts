// The transport for Node.js. Unlike `fetch`, its HTTP modules take a certificate authority and tell whether a request was sent.

import http from "node:http";
import https from "node:https";

import { type Message, type Reply, type Transport, concatenate } from "./transport.js";

const SWEEP_INTERVAL = 10_000;

/**
 * Closes the connections that stay idle from one sweep to the next. If the server closed one while a request is being sent, the outcome of
 * the request would be unknown. The option `timeout` of an agent would cost a timer for each request.
 */
class Sweeper {
  readonly #bytesRead = new WeakMap<object, number>();
  #isDue = false;

  constructor(private readonly agents: http.Agent[]) {}

  schedule(): void {
    if (!this.#isDue) setTimeout(() => this.#sweep(), SWEEP_INTERVAL).unref();
    this.#isDue = true;
  }

  #sweep(): void {
    this.#isDue = false;
    for (const { freeSockets, sockets } of this.agents) {
      const idle = Object.values(freeSockets).flatMap((list) => list ?? []);
      for (const socket of idle) {
        if (this.#bytesRead.get(socket) === socket.bytesRead) socket.destroy();
        this.#bytesRead.set(socket, socket.bytesRead);
      }
      // Without connections, no timer may keep an abandoned client in memory.
      if (idle.length > 0 || Object.keys(sockets).length > 0) this.schedule();
    }
  }
}

function toReply(answer: http.IncomingMessage): Reply {
  const content = (onProgress: () => void) =>
    new Promise<Uint8Array>((resolve, reject) => {
      if (answer.destroyed) return reject(new Error("the connection ended before the answer was complete"));
      const pieces: Uint8Array[] = [];
      answer.on("data", (piece) => {
        pieces.push(piece);
        if (!answer.complete) onProgress();
      });
      answer.on("end", () => resolve(pieces.length === 1 ? pieces[0]! : concatenate(pieces)));
      answer.on("error", reject);
    });
  return { status: answer.statusCode!, header: (name) => answer.headers[name]?.toString(), content, pieces: () => answer };
}

/** Node.js sends a list of names and values as it is, without the bookkeeping for headers that can still change. */
function toList({ method, headers, body }: Message, authority: string): string[] {
  const list = "host" in headers ? [] : ["host", authority];
  if (body !== undefined || method !== "GET") list.push("content-length", String(Buffer.byteLength(body ?? "")));
  for (const name in headers) list.push(name, headers[name]!);
  return list;
}

export function transport(ca: Buffer | undefined): Transport {
  // Without an empty `servername`, Node.js derives one for each request, although only TLS needs it.
  const plain = new http.Agent({ keepAlive: true, servername: "" } as http.AgentOptions);
  const encrypted = new https.Agent({ keepAlive: true, ca });
  const sweeper = new Sweeper([plain, encrypted]);
  return ({ protocol, hostname, port, host: authority }, message) => {
    const { method, target: path, body } = message;
    const isEncrypted = protocol === "https:";
    const host = hostname.startsWith("[") ? hostname.slice(1, -1) : hostname;
    const headers = toList(message, authority);
    const request = (isEncrypted ? https : http).request({ host, port, path, method, headers, agent: isEncrypted ? encrypted : plain });
    sweeper.schedule();
    let isConnected = request.reusedSocket;
    if (!isConnected) {
      request.on("socket", (socket) => {
        if (request.reusedSocket || !socket.connecting) isConnected = true;
        else socket.once(isEncrypted ? "secureConnect" : "connect", () => (isConnected = true));
      });
    }
    let answer: http.IncomingMessage | undefined;
    const reply = new Promise<Reply>((resolve, reject) => {
      request.on("error", (error: NodeJS.ErrnoException) => reject(error.message ? error : new Error(error.code)));
      request.on("response", (begun) => resolve(toReply((answer = begun))));
    });
    request.end(body);
    // If only the request were destroyed, a body without a length would seem complete.
    return { reply, mayBeSent: () => isConnected, abort: () => (answer ?? request).destroy(new Error("aborted")) };
  };
}
