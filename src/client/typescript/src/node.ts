// The entry for Node.js. Unlike `fetch`, its HTTP modules take a certificate authority and tell whether a request was sent.

import { webcrypto } from "node:crypto";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";

import { Caller, NotSent, type Options, type Transport } from "./call.js";
import { Client } from "./client.js";

export * from "./index.js";

// Node.js 18 lacks this global.
globalThis.crypto ??= webcrypto as Crypto;

function transport(ca: Buffer | undefined): Transport {
  const [plain, encrypted] = [new http.Agent({ keepAlive: true }), new https.Agent({ keepAlive: true, ca })];
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const isEncrypted = url.startsWith("https:");
      let isConnected = false;
      const request = (isEncrypted ? https : http).request(url, { method, headers, signal, agent: isEncrypted ? encrypted : plain });
      request.on("socket", (socket) => {
        if (request.reusedSocket || !socket.connecting) isConnected = true;
        else socket.once(isEncrypted ? "secureConnect" : "connect", () => (isConnected = true));
      });
      request.on("error", (error: NodeJS.ErrnoException) => reject(isConnected ? error : new NotSent(error.message || error.code)));
      request.on("response", (reply) => resolve({ status: reply.statusCode!, header: (name) => reply.headers[name]?.toString(), body: reply }));
      request.end(body);
    });
}

/** Creates a client; see `connect` in index.ts. */
export function connect(endpoints: string | readonly string[], { tokenFile, ca, ...options }: Options = {}): Client {
  if (tokenFile !== undefined) {
    if (options.token !== undefined) throw new TypeError("give either a token or a token file, not both");
    options.token = readFileSync(tokenFile, "utf8");
  }
  return new Client(new Caller(transport(ca === undefined ? undefined : readFileSync(ca)), endpoints, options));
}
