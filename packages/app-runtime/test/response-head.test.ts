import { expect, it } from 'vitest';
import { headOf } from '../src/actions/child/response-head.ts';

const spelledOut = Buffer.from('/café/東京').toString('latin1');

it.each([
  ['location', '/café?q=%20ü', '/caf%C3%A9?q=%20%C3%BC'],
  ['refresh', '0; url=/café', '0; url=/caf%C3%A9'],
  ['location', spelledOut, spelledOut],
  ['set-cookie', 'name=café', 'name=café'],
])('the header %s: %s is sent as %s', (name, given, sent) => {
  expect(headOf(new Response(null, { status: 302, headers: { [name]: given } })).headers).toEqual([[name, sent]]);
});
