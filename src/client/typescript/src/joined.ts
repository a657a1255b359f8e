// The request that carries joined calls, and the attempt that its answer is for each of them.

import type { Attempt, Request } from "./fate.js";
import type { Json } from "./json.js";

/** A longer body is sent alone, because it would delay the calls beside it. */
export const JOINED_BYTES_MAX = 4096;
/**
 * The statuses of 4xx that a single request would get too. Any other one may refuse only the joined form, as a node without its path does,
 * or a proxy that does not know it.
 */
const ALSO_ALONE = [401, 408, 410, 421, 425, 429, 499];

export function joinedText(path: string, body: string, headers?: Record<string, string>): string {
  return headers ? `{"path":"${path}","headers":${JSON.stringify(headers)},"body":${body}}` : `{"path":"${path}","body":${body}}`;
}

export function postRequest(target: string, body: string, own?: Record<string, string>): Request {
  const headers = { accept: "application/json", "content-type": "application/json", ...own };
  return { method: "POST", target, headers, body, isStream: false, needsLeader: true, isRaw: false, isRepeatable: true, isReport: false };
}

export function joinedRequest(texts: string[]): Request {
  return postRequest("/v1/requests", `{"requests":[${texts.join(",")}]}`);
}

export function refusesJoining({ answer }: Attempt): boolean {
  return answer !== undefined && answer.status >= 400 && answer.status < 500 && !ALSO_ALONE.includes(answer.status);
}

const isResponse = (own: Json | null) => typeof own?.status === "number" && own.headers && own.body;

/** Returns the attempts of the `count` calls in `whole`. Without their responses, the failure of the whole is that of each. */
export function split(whole: Attempt, count: number): Attempt[] {
  const { endpoint, began, token, answer } = whole;
  const responses = answer?.isSuccess ? answer.data?.responses : undefined;
  if (!answer || !Array.isArray(responses) || responses.length !== count || !responses.every(isResponse)) {
    return Array(count).fill({ ...whole, answer: answer && { ...answer, isSuccess: false } });
  }
  const { received } = answer;
  return responses.map(({ status, headers, body }: Json) => {
    const [isSuccess, warning, retryAfter] = [status >= 200 && status < 300, headers["quorate-warning"], headers["retry-after"]];
    return { endpoint, began, token, answer: { status, isSuccess, data: body, warning, retryAfter, received } };
  });
}
