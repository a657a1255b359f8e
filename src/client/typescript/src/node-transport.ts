// The transport for Node.js. Unlike `fetch`, its HTTP modules take a certificate authority and tell whether a request was sent.

import http from "node:http";
import https from "node:https";

import { type Message, type Reply, type Transport, concatenate } from "./transport.js";

const SWEEP_INTERVAL = 10_000;

const idleSockets = (agent: http.Agent) => Object.values(agent.freeSockets).flatMap((list) => list ?? []);

/**
 * Closes the connections that stay idle from one sweep to the next. If the server closed one while a request is being sent, the outcome of
 * the request would be unknown. The option `timeout` of an agent would cost a timer for each request.
 */
class Sweeper {
  readonly #bytesRead = new WeakMap<object, number>();
  #isDue = false;

  constructor(private readonly agents: Map<string, http.Agent>) {}

  schedule(): void {
    if (!this.#isDue) setTimeout(() => this.#sweep(), SWEEP_INTERVAL).unref();
    this.#isDue = true;
  }

  #sweep(): void {
    this.#isDue = false;
    for (const agent of this.agents.values()) {
      const idle = idleSockets(agent);
      for (const socket of idle) {
        if (this.#bytesRead.get(socket) === socket.bytesRead) socket.destroy();
        this.#bytesRead.set(socket, socket.bytesRead);
      }
      // Without connections, no timer may keep an abandoned client in memory.
      if (idle.length > 0 || Object.keys(agent.sockets).length > 0) this.schedule();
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
  // Firewalls refuse requests without an agent. Without a list of encodings, a proxy may compress the answer.
  if (!("user-agent" in headers)) list.push("user-agent", "quorate-typescript");
  list.push("accept-encoding", "identity");
  for (const name in headers) list.push(name, headers[name]!);
  return list;
}

export function transport(ca: Buffer | undefined): Transport {
  // Each endpoint has its own agent, so that its connections can be closed together.
  const agents = new Map<string, http.Agent>();
  const sweeper = new Sweeper(agents);
  const agentOf = (origin: string, isEncrypted: boolean) => {
    // Only from Node.js 20 on does each address of a name get its chance by default.
    const options = { keepAlive: true, autoSelectFamily: true };
    // Without an empty `servername`, Node.js derives one for each request, although only TLS needs it.
    const agent = isEncrypted ? new https.Agent({ ...options, ca }) : new http.Agent({ ...options, servername: "" } as http.AgentOptions);
    agents.set(origin, agent);
    return agent;
  };
  return ({ origin, protocol, hostname, port, host: authority }, message) => {
    const { method, target: path, body } = message;
    const isEncrypted = protocol === "https:";
    const host = hostname.startsWith("[") ? hostname.slice(1, -1) : hostname;
    const [headers, agent] = [toList(message, authority), agents.get(origin) ?? agentOf(origin, isEncrypted)];
    const request = (isEncrypted ? https : http).request({ host, port, path, method, headers, agent });
    sweeper.schedule();
    let isConnected = request.reusedSocket;
    if (!isConnected) {
      request.on("socket", (socket) => {
        if (request.reusedSocket || !socket.connecting) isConnected = true;
        else socket.once(isEncrypted ? "secureConnect" : "connect", () => (isConnected = true));
      });
    }
    let answer: http.IncomingMessage | undefined;
    let fail: (error: Error) => void;
    const reply = new Promise<Reply>((resolve, reject) => {
      fail = reject;
      request.on("error", (error: NodeJS.ErrnoException) => reject(error.message ? error : new Error(error.code)));
      request.on("response", (begun) => resolve(toReply((answer = begun))));
      // After an answer with the status 101, Node.js closes the connection and emits neither of these.
      request.on("close", () => answer ?? reject(new Error("the connection ended without an answer")));
    });
    request.end(body);
    const abort = () => {
      const error = new Error("aborted");
      // If only the request were destroyed, a body without a length would seem complete.
      (answer ?? request).destroy(error);
      // The time limit must not depend on an event of Node.js.
      fail(error);
    };
    const closeIdle = () => idleSockets(agent).forEach((socket) => socket.destroy());
    return { reply, mayBeSent: () => isConnected, abort, closeIdle };
  };
}
