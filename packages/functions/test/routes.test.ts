import { posix, win32 } from 'node:path';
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

it('never throws for a pattern or a path', () => {
  const piece = fc.constantFrom('/', '/', 'a', ':b', '*', '..', '%2F', '%5C', '%2e', '%', ' ');
  const path = fc.array(piece, { maxLength: 6 }).map((pieces) => `/${pieces.join('')}`);
  const matches = (pattern: string, asked: string) => {
    const valid = ['ALL /*', `GET ${pattern}`].filter((each) => problemOfPattern(each) === null);
    expect(() => routerOf(valid).match('GET', asked)).not.toThrow();
  };
  fc.assert(fc.property(path, path, matches), { numRuns: 3000 });
});

/** What `:name` and `*` receive for a value. Empty if it is refused. */
function paramsFor(value: string, hasDrives = false): string[] {
  const router = new Router(
    [
      ['one', 'GET /one/:name'],
      ['tree', 'GET /tree/*'],
    ],
    { hasDrives },
  );
  const paths = [`/one/${encodeURIComponent(value)}`, `/tree/${value.split('/').map(encodeURIComponent).join('/')}`];
  return paths.flatMap((path) => Object.values(router.match('GET', path).params ?? {}));
}

it.each([false, true])('gives no parameter that leaves a directory, with drives: %s', (hasDrives) => {
  const dots = ['.', '..', '%2e', '%2E'];
  const others = [...'/\\\t\n\r \0?#%:|aC', '%2f', 'C:', 'd:', 'file:', 'FILE:'];
  const text = fc.array(fc.constantFrom(...dots, ...dots, '/', ...others), { maxLength: 6 });
  const staysInside = (pieces: string[]) => {
    for (const value of paramsFor(pieces.join(''), hasDrives)) {
      const outside = [
        ...['file:///app/dist/', 'https://site.test/app/dist/'].flatMap((base) =>
          [`./${value}`, `./${value}/index.html`].filter((url) => !new URL(url, base).href.startsWith(base)),
        ),
        ...[posix.join, posix.resolve].filter((use) => !`${use('/app/dist', value)}/`.startsWith('/app/dist/')),
        ...(hasDrives ? [win32.join, win32.resolve] : [win32.join]).filter(
          (use) => !`${use('C:\\app\\dist', value)}\\`.toLowerCase().startsWith('c:\\app\\dist\\'),
        ),
      ];
      // A value such as `user:7` is a whole URL, and names no file.
      const alone = URL.canParse(value, 'file:///app/dist/') ? new URL(value, 'file:///app/dist/') : null;
      if (alone?.protocol === 'file:' && !alone.href.startsWith('file:///app/dist/')) outside.push(alone.href);
      if (outside.length > 0) throw new Error(`${JSON.stringify(value)} leaves through ${outside.join()}`);
    }
  };
  fc.assert(fc.property(text, staysInside), { numRuns: 20_000 });
});

it.each([
  ...['100%', '50% off.pdf', '%41', 'a%2eb', '%2Fhome', 'my file.txt', ' a ', 'a\tb', 'ü/é', 'a\\b', 'why?..', 'c#'],
  ...[
    '.',
    '.env',
    '...',
    'a..b',
    '..a',
    'a/./b',
    '12:30',
    'u:42',
    'user:ada',
    'File:Logo.png',
    'a|b',
    'https://site.test/a?b=c',
  ],
])('passes %j on as a parameter', (value) => expect(paramsFor(value)).toEqual([value, value]));

it.each(['C:\\key.pem', 'c:/key.pem', 'C:', 'file:///etc/hosts'])('refuses the parameter %j on any system', (value) =>
  expect(paramsFor(value)).toEqual([]),
);
