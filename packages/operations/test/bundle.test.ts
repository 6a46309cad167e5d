import { generateSigningKey } from '@kimberlite/auth';
import { CliFailure } from '@kimberlite/tooling';
import { expect, it } from 'vitest';
import { Bundle, keyFingerprint } from '../src/rotate/bundle.ts';

const [first, second] = [generateSigningKey(), generateSigningKey()];
const read = (text: string): Bundle => new Bundle('keys.pem', text, keyFingerprint);
const both = `# first\n${first.publicKey}# second\n${second.publicKey}`;

it.each([
  ['as written', both],
  ['with CRLF', both.replaceAll('\n', '\r\n')],
  ['without a last line end', both.trimEnd()],
])('a bundle %s keeps its other keys and its comments', (_, text) => {
  const added = generateSigningKey().publicKey;
  const changed = read(read(text).with(added)).without([keyFingerprint(first.publicKey)]);
  expect(changed.replaceAll('\r', '')).toBe(`# first\n# second\n${second.publicKey}${added}`);
});

it('a private key is not passed on to the nodes', () => {
  expect(() => read(both + first.privateKey)).toThrow('contains a private key');
});

it('a bundle that is cut anywhere is refused, or holds only its intact keys', () => {
  for (let end = 0; end <= both.length; end++) {
    const text = both.slice(0, end);
    const isInsideKey = text.split('-----BEGIN ').length > text.split('END PUBLIC KEY-----').length;
    if (isInsideKey || !text.includes('BEGIN ')) expect(() => read(text), text).toThrow(CliFailure);
    else expect(read(text).entries).toHaveLength(text.split('END PUBLIC KEY-----').length - 1);
  }
});
