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

/** Only the text counts, because a name server could change its answer before the connection is made. `URL` has normalized it. */
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** Returns why no token may be sent to these endpoints. */
export function plainTokenRefusal(endpoints: readonly URL[], hasAuthority: boolean, isNetworkTrusted: boolean): string | undefined {
  const plain = endpoints.filter(({ protocol }) => protocol !== "https:");
  const encrypts = hasAuthority || plain.length < endpoints.length;
  const exposed = plain.find(({ hostname }) => encrypts || !(isNetworkTrusted || LOOPBACK.test(hostname)));
  const remedy = encrypts
    ? "a client with a certificate authority or an encrypted endpoint needs https:// in every URL"
    : "write https://, or set insecurePlainToken if a VPN protects the network";
  return exposed && `${exposed.origin} would get the token in plain text: ${remedy}`;
}
