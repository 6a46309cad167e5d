import { runInThisContext } from 'node:vm';

// The build for Jest uses these exports in place of the globals of the same names. Under jsdom those are missing, or
// are versions that Node's modules refuse, such as timers without `unref`. The test's own globals stay as they are.

type Globals = Readonly<Record<string, unknown>>;

/** Node's globals. Each is read from within Node's realm, because Node aborts if another realm loads a lazy one. */
const node: Globals = new Proxy({}, { get: runInThisContext('(_, name) => globalThis[name]') });

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = node;
export const { queueMicrotask, structuredClone, performance, crypto, MessageChannel } = node;
export const { AbortController, AbortSignal, DOMException, Event, EventTarget } = node;
export const { TextDecoder, TextEncoder, URL, URLSearchParams } = node;

/** Prefer the test's classes if it has them, because a route's handler makes its response with those. */
const web: Globals = 'Response' in globalThis ? globalThis : node;
export const { Headers, Request, Response } = web;
export const ReadableStream = web['ReadableStream'] ?? node['ReadableStream'];

const ofBothRealms = (name: 'Date' | 'Error' | 'Map' | 'Set'): object => ({
  [Symbol.hasInstance]: (value: unknown) =>
    value instanceof globalThis[name] || value instanceof (node[name] as Function),
});

/** What Kimberlite's own `instanceof` tests use, because Node's modules throw and return values of Node's realm. */
export const eitherRealm = {
  Date: ofBothRealms('Date'),
  Error: ofBothRealms('Error'),
  Map: ofBothRealms('Map'),
  Set: ofBothRealms('Set'),
};
