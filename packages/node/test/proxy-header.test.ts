import { isIP } from 'node:net';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseProxyHeader } from '../src/network/client/proxy-header.ts';

const line = (fields: string) => Buffer.from(`PROXY ${fields}\r\n`);
const binary = (hex: string) => Buffer.from(`0d0a0d0a000d0a515549540a${hex.replaceAll(' ', '')}`, 'hex');
const zeros = (bytes: number) => '00'.repeat(bytes);

const valid = [
  ['IPv4 as text', line('TCP4 192.0.2.1 10.0.0.1 65535 443'), '192.0.2.1'],
  ['IPv6 as text', line('TCP6 2001:db8::1 ::1 1 443'), '2001:db8::1'],
  ['an unknown caller', line('UNKNOWN'), null],
  ['the longest line', line('UNKNOWN '.padEnd(99, 'f')), null],
  ['IPv4', binary('21 11 000c c0000201 0a000001 0001 01bb'), '192.0.2.1'],
  ['an extension', binary('21 11 0011 c0000201 0a000001 0001 01bb 04 0002 0d0a'), '192.0.2.1'],
  ['IPv6', binary(`21 21 0024 20010db8${zeros(11)}01 ${zeros(20)}`), '2001:db8::1'],
  ['mapped IPv4', binary(`21 21 0024 ${zeros(10)}ffffc0000201 ${zeros(20)}`), '::ffff:192.0.2.1'],
  ['a health check', binary('20 00 0000'), null],
  ['a health check with addresses', binary('20 11 000c c0000201 0a000001 0001 01bb'), null],
  ['a Unix socket', binary(`21 31 00d8 ${zeros(216)}`), null],
] as const;

test.each(valid)('reads %s, and never waits for more than the header', (_, header, address) => {
  for (const rest of ['', 'GET / HTTP/1.1\r\n']) {
    const start = Buffer.concat([header, Buffer.from(rest)]);
    expect(parseProxyHeader(start)).toEqual({ kind: 'complete', bytes: header.length, address });
  }
  for (let length = 1; length < header.length; length++) {
    const { kind, bytes } = parseProxyHeader(header.subarray(0, length));
    expect([kind, bytes > length, bytes <= header.length]).toEqual(['partial', true, true]);
  }
});

test.each([
  line('UDP4 192.0.2.1 10.0.0.1 1 443'),
  line('TCP4 example.com 10.0.0.1 1 443'),
  line('TCP4 192.0.2.1 10.0.0.1 65536 443'),
  line('TCP4 192.0.2.1 10.0.0.1 1'),
  line('UNKNOWN '.padEnd(100, 'f')),
  binary('31 11 0000'),
  binary('22 11 0000'),
  binary('21 41 0000'),
  binary(`21 21 000c ${zeros(12)}`),
])('refuses malformed header %#', (header) => expect(parseProxyHeader(header).kind).toBe('invalid'));

test.each(['POST /', 'PROPFIND /', '\r\n\r\nGET /', '\x16\x03\x01'])('%j is no header', (start) => {
  expect(parseProxyHeader(Buffer.from(start))).toEqual({ kind: 'absent' });
});

test('a damaged header gives an IP address or none, and stays within its bytes', () => {
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 });
  const property = fc.property(fc.constantFrom(...valid), edits, fc.uint8Array(), ([, header], changes, rest) => {
    const start = Buffer.concat([header, rest]);
    for (const [at, byte] of changes) start[at % start.length] = byte;
    const { kind, bytes, address } = parseProxyHeader(start);
    if (kind === 'partial') return bytes > start.length;
    return kind !== 'complete' || (bytes <= start.length && (address === null || isIP(address) !== 0));
  });
  fc.assert(property, { numRuns: 5000 });
});
