// The module of actions.test.ts, which copies it and adds label.mjs and page.js.
import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { action, defineFunctions, mutation, query, reject, route, z } from 'kimberlite/functions';
import { label } from './label.mjs';

const kept = [];
const faults = {
  exit: () => process.exit(3),
  heap: () => {
    for (;;) kept.push(Array.from({ length: 100_000 }, Math.random));
  },
  // A gibibyte at most, so that a broken limit fails the test and not the machine.
  buffers: () => {
    while (kept.length < 1024) kept.push(Buffer.alloc(1_048_576, 1));
  },
  spin: () => {
    console.log('spinning');
    for (;;);
  },
  stray: () => void Promise.reject(new Error('STRAY')),
  program: () => spawn(process.execPath, ['-e', 'setTimeout(() => {}, 120_000)']).pid,
};

const open = { public: true };
const html = { headers: { 'content-type': 'text/html' } };
const script = { headers: { 'content-type': 'text/javascript' } };

export default defineFunctions({
  about: action(z.any(), ({ caller }) => ({ pid: process.pid, label, caller: caller.id })),
  fault: action(z.string(), (_, name) => faults[name]()),
  wait: action(z.any(), () => new Promise(() => {}), { timeoutMs: 200 }),
  idle: action(z.any(), () => new Promise(() => {}), { timeoutMs: 20_000 }),
  mail: action(z.string(), async ({ call, runId, signal }, to) => {
    await call('note', `sending ${to}`);
    await fetch(`${process.env.MAIL_URL}/${to}`, { headers: { 'idempotency-key': runId }, signal });
    await call('note', `sent ${to}`);
    return label;
  }),
  note: mutation(z.string(), ({ tx }, text) => void tx.table('notes').insert({ text }), { role: 'internal' }),
  begin: mutation(z.array(z.string()), ({ tx }, [name, input]) => tx.start(name, input, { backoffMs: 100 }).runId),
  jot: action(z.string(), async ({ call }, text) => {
    if (text === 'poison') process.exit(4);
    await call('note', text);
  }),
  decline: action(z.array(z.string()), async ({ call }, [name, text]) => {
    await call(name, text).catch(() => {});
    return reject('Declined');
  }),
  declineEarly: action(z.string(), ({ call }, text) => {
    void call('echo', text);
    setImmediate(() => call('note', text).catch(() => {}));
    return reject('Declined');
  }),
  echo: query(z.string(), (_, text) => text),
  jotAll: mutation(z.array(z.string()), ({ tx }, texts) => {
    for (const text of texts) tx.start('jot', text, { attempts: 1 });
  }),
  failAll: mutation(z.int(), ({ tx }, count) => {
    for (let i = 0; i < count; i++) tx.start('fault', 'unknown', { backoffMs: 2_000_000 });
  }),
  cancel: mutation(z.string(), ({ tx }, runId) => void tx.cancelAction(runId)),
  signIn: action(z.string(), ({ signToken }, subject) => signToken({ subject }), open),
  page: route('GET /', () => new Response('<body><script type="module" src="/page.js"></script>', html), open),
  script: route(
    'GET /page.js',
    async () => new Response(await readFile(new URL('./page.js', import.meta.url)), script),
    open,
  ),
  me: route('GET /me', ({ caller }) => Response.json(caller.id)),
});
