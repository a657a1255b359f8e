// The escaped form of a key, in which text can stand for any bytes.

/** One character of UTF-8 with more than one byte, in a string that has a character for each byte. */
const SEQUENCE = [
  /[\xc2-\xdf][\x80-\xbf]/,
  /(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]/,
  /(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}/,
].map((pattern) => pattern.source).join("|");
const SPECIAL = new RegExp(`(${SEQUENCE})|\\\\|[^ -~]`, "g");

const toCharacters = (bytes: Uint8Array) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
const toBytes = (characters: string) => Uint8Array.from(characters, (character) => character.charCodeAt(0));

/** Returns a key for a client with `escapedKeys`. It has `\xHH` for control characters and bytes that are not UTF-8, and `\\`. */
export function escapeKey(key: Uint8Array): string {
  const escaped = toCharacters(key).replace(SPECIAL, (found, sequence?: string) => {
    return sequence ?? (found === "\\" ? "\\\\" : `\\x${found.charCodeAt(0).toString(16).padStart(2, "0")}`);
  });
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(toBytes(escaped));
}

/** Returns the bytes that a key of a client with `escapedKeys` stands for. */
export function unescapeKey(text: string): Uint8Array {
  const characters = toCharacters(new TextEncoder().encode(text));
  return toBytes(characters.replace(/\\(?:(\\)|x([0-9a-fA-F]{2}))?/g, (_, backslash?: string, digits?: string) => {
    if (digits) return String.fromCharCode(parseInt(digits, 16));
    if (!backslash) throw new TypeError(`a backslash must begin \\\\ or a byte such as \\xff, not as in ${JSON.stringify(text)}`);
    return backslash;
  }));
}
