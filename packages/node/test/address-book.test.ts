import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import type { Address } from '../src/config/address.ts';
import { AddressBook } from '../src/peers/address-book.ts';
import { RecordingLogger } from './records.ts';

// The book dials nothing, so these names need not exist.
const at = (host: string): Address => ({ host, port: 7011 });
const hosts = (addresses: readonly Address[]): string => addresses.map(({ host }) => host).join(' ');

/** The book of replica 1, in which replica 0 is listed at `first`. */
const open = (directory: string | null = null, first = 'old'): AddressBook =>
  new AddressBook({ replica: 1, configured: [at(first), at('self')], directory, logger: new RecordingLogger() });

function moved(directory: string | null = null): AddressBook {
  const book = open(directory);
  book.reached(0, at('new'), 'new:7011');
  return book;
}

describe('an announced address', () => {
  it('is tried last, and used only after a handshake there', () => {
    const book = open();
    book.accepted(0, 'new:7011');
    expect([book.current(0), book.candidates(0), book.doubts(0, 'new:7011')].map(hosts)).toEqual([
      'old',
      'old new',
      'old new',
    ]);
    book.reached(0, at('new'), 'new:7011');
    expect([book.current(0), book.candidates(0), book.doubts(0, 'new:7011')].map(hosts)).toEqual([
      'new',
      'new old',
      'old',
    ]);
  });

  it('loses to the listed address if the peer answers there, until it announces another', () => {
    const book = moved();
    book.reached(0, at('old'), 'new:7011');
    book.claim(0, 2, 'new:7011');
    expect([book.current(0), book.candidates(0), book.doubts(0, 'new:7011')].map(hosts)).toEqual(['old', 'old', '']);
    book.claim(0, 0, 'newer:7011');
    expect(hosts(book.candidates(0))).toBe('old newer');
  });

  it('is forgotten when the peer moves back', () => {
    const book = moved();
    book.accepted(0, 'old:7011');
    expect(hosts(book.candidates(0))).toBe('old');
  });

  it.each(['0.0.0.0:7011', '[::]:7011', '127.0.0.1:7011', 'localhost:7011', 'self:7011', 'new:0', 'new', 'a/b:1', ''])(
    'of "%s" is ignored',
    (announced) => {
      const book = open();
      book.accepted(0, announced);
      expect([book.candidates(0), book.doubts(0, announced)].map(hosts)).toEqual(['old', '']);
    },
  );
});

describe('a learned address', () => {
  it('survives a restart, unless the entry in `replicas` has changed', async () => {
    const directory = directoryForTest();
    await moved(directory).close();
    expect(hosts(open(directory).current(0))).toBe('new');
    const edited = open(directory, 'edited');
    expect(hosts(edited.candidates(0))).toBe('edited');
    await edited.close();
    expect(hosts(open(directory).candidates(0))).toBe('old');
  });

  it('survives a reload, unless its own entry changes', () => {
    const book = moved();
    book.configure([at('old'), at('self'), at('added')]);
    expect([book.current(0), book.current(2)].map(hosts)).toEqual(['new', 'added']);
    book.configure([at('edited'), at('self')]);
    expect(hosts(book.candidates(0))).toBe('edited');
  });

  it('takes precedence over the log, whose address stays a candidate', () => {
    const book = moved();
    book.meet(['logged:7011', '']);
    expect(hosts(book.candidates(0))).toBe('new logged old');
  });
});

describe('addresses.json', () => {
  it('is not written while every peer is at its listed address', async () => {
    const directory = directoryForTest();
    const book = open(directory);
    book.reached(0, at('old'), 'old:7011');
    await book.close();
    expect(existsSync(join(directory, 'addresses.json'))).toBe(false);
  });

  it('cannot hide the listed address, however it is damaged', async () => {
    const directory = directoryForTest();
    const path = join(directory, 'addresses.json');
    await moved(directory).close();
    const intact = readFileSync(path, 'utf8');
    const spliced = fc
      .tuple(fc.nat(intact.length), fc.nat(8), fc.string({ maxLength: 3 }))
      .map(([from, length, text]) => intact.slice(0, from) + text + intact.slice(from + length));
    await fc.assert(
      fc.asyncProperty(fc.oneof(spliced, fc.json()), async (text) => {
        writeFileSync(path, text);
        const book = open(directory);
        expect(book.candidates(0)).toContainEqual(at('old'));
        await book.close();
      }),
    );
  });
});
