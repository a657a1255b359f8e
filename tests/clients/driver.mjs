// Calls the TypeScript client for the tests, in Node.js or in a browser. See driver.py.

import * as quorate from "quorate";

const objects = [undefined];
const warnings = [];
console.warn = (text) => warnings.push(text);
const camel = (name) => name.replace(/_(.?)/g, (_, letter) => letter.toUpperCase());
const snake = (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
const renamed = (object, rename) => Object.fromEntries(Object.entries(object).map(([name, value]) => [rename(name), value]));

function decode(_, value) {
  if (value?.hex !== undefined) return Uint8Array.from(value.hex.match(/../g), (pair) => parseInt(pair, 16));
  if (value?.time) return new Date(value.time);
  // Older versions of Node.js lack Temporal.Duration.
  if (value?.seconds) return { total: (unit) => value[unit] };
  if (!value?.new) return value?.decimal ?? value;
  const { new: kind, ...members } = renamed(value, camel);
  if (kind === "MinorUnits") return quorate.minorUnits(members.count);
  if (kind === "Owed") return quorate.owed(members.maxAmount);
  if (kind === "Spendable") return quorate.spendable(members.maxAmount);
  return kind === "Available" ? quorate.available(members.maxAmount) : members;
}

function encode(_, value) {
  if (value instanceof Uint8Array) return Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("");
  if (typeof value === "bigint") return Number(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value ?? null;
  return value.constructor === Object && !value.leave ? renamed(value, snake) : { object: objects.push(value) - 1 };
}

async function execute(line) {
  const [, handle, name, args, named] = JSON.parse(line, decode);
  const [target, method, options] = [objects[handle], camel(name), renamed(named, camel)];
  if (options.signal) options.signal = AbortSignal.timeout(options.signal);
  if (method === "connect") return quorate.connect(...args, options);
  if (method.endsWith("scapeKey")) return quorate[method](...args);
  if (method === "warnings") return warnings.splice(0);
  // JSON lacks the index, because it is not enumerable.
  if (method === "accountIndex") return (await target.account(...args)).index;
  if (method === "skippedByCapture") return (await target.capture(...args)).skipped;
  if (method === "lock") {
    return new Promise((resolve, reject) => {
      const work = (lock) => new Promise((end) => resolve(Object.assign(lock, { leave: () => (end(), block) })));
      const block = target.lock(...args, options, work);
      block.catch(reject);
    });
  }
  if (method === "failWithLock") return target.lock(...args, {}, () => Promise.reject(new TypeError("the work has failed")));
  if (method === "next") return (await target.next()).value;
  if (method === "stop") return void (await target.return());
  if (method === "aborted") return target.signal.aborted;
  return typeof target[method] === "function" ? target[method](...args, options) : target[method];
}

function kindOf(error) {
  if (error instanceof quorate.Unauthorized) return "Unauthorized";
  return error instanceof TypeError ? "Invalid" : error.name;
}

export async function answer(line) {
  const [number] = JSON.parse(line);
  const result = await execute(line).then(
    (value) => ({ value }),
    (error) => ({ error: kindOf(error), message: error.message, code: error.code, idempotencyKey: error.idempotencyKey }),
  );
  return JSON.stringify([number, result], encode);
}

if (globalThis.process) {
  const { createInterface } = await import("node:readline");
  createInterface(process.stdin).on("line", async (line) => console.log(await answer(line)));
}
