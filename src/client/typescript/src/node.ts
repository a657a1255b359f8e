// The entry for Node.js.

import { webcrypto } from "node:crypto";
import { type Stats, readFileSync, statSync } from "node:fs";
import { resolve as toAbsolute } from "node:path";

import { Caller, type Options } from "./call.js";
import { Client } from "./client.js";
import { transport } from "./node-transport.js";
import { type Token, fixedToken, toHeader } from "./token.js";

export * from "./index.js";

// Node.js 18 lacks this global.
globalThis.crypto ??= webcrypto as Crypto;

/** Returns a token that follows the changes of its file. */
function fileToken(file: string): Token {
  const versionOf = ({ ino, size, mtimeMs }: Stats) => `${ino} ${size} ${mtimeMs}`;
  const status = statSync(file);
  let [version, header] = [versionOf(status), toHeader(readFileSync(file, "utf8"))];
  // A pipe can be read only once.
  if (!status.isFile()) return () => header;
  // The program may change its working directory.
  const path = toAbsolute(file);
  return (wasRefused) => {
    try {
      const present = versionOf(statSync(path));
      if (wasRefused || present !== version) [version, header] = [present, toHeader(readFileSync(path, "utf8"))];
    } catch {
      // While the file is being replaced, it can be missing or empty. The last token is then the best one.
    }
    return header;
  };
}

/** Creates a client; see `connect` in index.ts. */
export function connect(endpoints: string | readonly string[], { token, tokenFile, ...options }: Options = {}): Client {
  if (token !== undefined && tokenFile !== undefined) throw new TypeError("give either a token or a token file, not both");
  const authorities = options.ca === undefined ? undefined : readFileSync(options.ca);
  return new Client(new Caller(transport(authorities), endpoints, tokenFile === undefined ? fixedToken(token) : fileToken(tokenFile), options));
}
