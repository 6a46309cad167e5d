import fc from 'fast-check';
import { expect, it } from 'vitest';
import { action, defineFunctions, route, z } from '../src/index.ts';
import { problemOfPattern, Router } from '../src/route-pattern.ts';

const patterns = ['GET /*', 'ALL /api/*', 'GET /api', 'ALL /posts/:id', 'GET /posts/:id', 'GET /posts/new', 'GET /'];
const routerOf = (some: string[]) => new Router(some.map((pattern) => [pattern, pattern]));
const handler = () => new Response();

it.each([
  ['GET', '/', { name: 'GET /', params: {} }],
  ['HEAD', '/posts/a%20b', { name: 'GET /posts/:id', params: { id: 'a b' } }],
  ['PUT', '/posts/new', { name: 'ALL /posts/:id', params: { id: 'new' } }],
  ['GET', '/posts/new', { name: 'GET /posts/new', params: {} }],
  ['GET', '/posts/', { name: 'GET /*', params: { '*': 'posts/' } }],
  ['GET', '/api', { name: 'GET /api', params: {} }],
  ['POST', '/api', { name: 'ALL /api/*', params: { '*': '' } }],
  ['POST', '/other', { allowed: ['GET'] }],
  ['GET', '/%ff', { allowed: [] }],
  ['GET', '/..%2Fkey.pem', { allowed: [] }],
  ['GET', '//etc/hosts', { allowed: [] }],
])('routes %s %s, in any order of definition', (method, path, match) => {
  for (const some of [patterns, patterns.toReversed()]) expect(routerOf(some).match(method, path)).toEqual(match);
});

it.each(['/a', 'get /a', 'GET a', 'GET /a?b', 'GET /*/a', 'GET /a*', 'GET /:a/:a', 'GET /:a.png', 'POST /v1/exec', 7])(
  'refuses the pattern %j',
  (pattern) => expect(() => defineFunctions({ a: route(pattern, handler) })).toThrow('function "a" is invalid'),
);

it('refuses equal routes and invalid options', () => {
  expect(() => defineFunctions({ a: route('GET /:a', handler), b: route('GET /:b', handler) })).toThrow(/"a" and "b"/);
  expect(() => defineFunctions({ a: route('GET /', handler, { role: 'internal' }) })).toThrow('its role');
  expect(() => action(z.null(), handler, { timeoutMs: Infinity })).toThrow('timeoutMs is Infinity');
  expect(() => action(z.null(), handler, { timeout: 1 })).toThrow('timeout is not an option');
});

it('never throws for a pattern or a path, and gives no parameter that leaves a directory', () => {
  const piece = fc.constantFrom('/', '/', 'a', ':b', '*', '..', '%2F', '%5C', '%2e', '%', ' ');
  const path = fc.array(piece, { maxLength: 6 }).map((pieces) => `/${pieces.join('')}`);
  const staysInside = (pattern: string, asked: string) => {
    const valid = ['ALL /*', `GET ${pattern}`].filter((each) => problemOfPattern(each) === null);
    for (const value of Object.values(routerOf(valid).match('GET', asked).params ?? {}))
      expect(value).not.toMatch(/^[/\\]|(^|[/\\])\.\.($|[/\\])/);
  };
  fc.assert(fc.property(path, path, staysInside), { seed: 1, numRuns: 3000 });
});
