import { afterAll, beforeAll, expect, it } from 'vitest';
import { deferResponseStreams, unreadTextOf } from '../src/actions/child/lazy-response.ts';

const Native = Response;
const { json } = Native;

const made = [
  () => new Response('é😀\ud800'),
  () => new Response(''),
  () => new Response('a=1', { status: 201, headers: { 'Content-Type': 'application/x-www-form-urlencoded' } }),
  () => new Response('x', { status: 204 }),
  () => new Response('x', { status: 99 }),
  () => new Response(Buffer.from('bytes')),
  () => new (class Own extends Response {})('x'),
  () => Response.json({ at: new Date(0) }, { statusText: 'Fine', headers: [['set-cookie', 'a']] }),
  () => Response.json(undefined),
  () => Response.json(1n),
  () => Response.json(1, { status: 304 }),
];
const uses = [
  (it) => [it.status, it.statusText, [...it.headers], it.constructor === Response, it instanceof Response],
  async (it) => [it.bodyUsed, await it.text(), it.bodyUsed, await it.text().catch(String)],
  async (it) => [await it.clone().text(), await it.text()],
  async (it) => [...(await it.formData())],
  (it) => new Response(it.body, it).text(),
  (it) => it.json(),
];
const outcomes = () =>
  Promise.all(made.flatMap((make) => uses.map((use) => Promise.resolve().then(make).then(use).catch(String))));

let native;
beforeAll(async () => {
  native = await outcomes();
  deferResponseStreams();
});
afterAll(() => {
  globalThis.Response = Native.prototype.constructor = Native;
  Native.json = json;
});

it("a response without a stream behaves like the runtime's own", async () => {
  expect(await outcomes()).toEqual(native);
});

it('its text is taken only while nothing has used the stream', () => {
  const responses = [new Response('1'), Response.json(1)];
  const text = process.version.startsWith('v20.') ? '1' : undefined;
  expect(responses.map(unreadTextOf)).toEqual([text, text]);
  for (const { body } of responses) body.getReader();
  expect(responses.map(unreadTextOf)).toEqual([undefined, undefined]);
});
