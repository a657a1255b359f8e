// The type of the bodies of requests and responses.

/** An object of the HTTP API. */
export type Json = Record<string, any>;
