// The type of the bodies of requests and responses.

/** An object of the HTTP API. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- Programs read the fields of a response without a cast.
export type Json = Record<string, any>;
