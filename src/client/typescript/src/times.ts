// Times and durations.

/** A `Date` or a time as in RFC 3339, which is a time of posting, or a day such as "2026-01-31", which is a date of the ledger. */
export type Time = Date | string;

/** Whole seconds: a string such as "7d", a `Temporal.Duration`, or their number. */
export type Duration = string | { total(unit: "seconds"): number } | number;

const UNIT_MILLISECONDS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export function toTime(time: Time | undefined, by?: "date"): string | undefined {
  if (!(time instanceof Date)) return time;
  if (Number.isNaN(time.getTime())) throw new TypeError("a time must be a valid Date");
  // Reads by date take only days, and JavaScript has a day as its midnight in UTC.
  return by ? time.toISOString().replace("T00:00:00.000Z", "") : time.toISOString();
}

/** Tells whether a result of `toTime` is a day, and no moment. */
export function isDay(time: unknown): boolean {
  return typeof time === "string" && /^\d{4}-\d\d-\d\d$/.test(time);
}

export function parseSeconds(text: string): number {
  const parts = /^(\d+)(ms|s|m|h|d)$/.exec(text);
  if (!parts) {
    throw new TypeError(`a duration must be a positive whole number of seconds, or have a unit as in "90s", "15m", "12h" or "7d", not "${text}"`);
  }
  return (Number(parts[1]) * UNIT_MILLISECONDS[parts[2]!]!) / 1000;
}

export function toSeconds(duration: Duration): number {
  const span = typeof duration === "string" ? parseSeconds(duration) : duration;
  const seconds = typeof span === "number" ? span : span?.total?.("seconds");
  if (!Number.isSafeInteger(seconds) || seconds < 1) throw new TypeError(`a duration must be a positive whole number of seconds, not ${duration}`);
  return seconds;
}

export function toDuration(duration: Duration | undefined): string | undefined {
  return duration === undefined ? undefined : `${toSeconds(duration)}s`;
}
