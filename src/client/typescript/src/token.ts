// The token of a client.

/** Returns the value of `Authorization`. After a refusal, it also reads a token file that seems unchanged. */
export type Token = (wasRefused: boolean) => string | undefined;

export function toHeader(token: string): string {
  if (!/^[!-~]+$/.test(token.trim())) throw new TypeError("the token is empty, or has characters that no token has");
  return `Bearer ${token.trim()}`;
}

export function fixedToken(token: string | undefined): Token {
  const header = token === undefined ? undefined : toHeader(token);
  return () => header;
}
