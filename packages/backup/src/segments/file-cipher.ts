import { createCipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { fail } from '@kimberlite/tooling';
import type { BackupKeys } from '../objects/key-file.ts';

// An age file cannot be appended to or cut, so a spool's files use AES-256 in counter mode. It only hides their
// content: the archive's checksums detect damage. A file that is cut and extended gets the same committed ops again, so
// no part of a key stream covers two different texts.

const magic = Buffer.from('KMBSPL1\n');
const saltBytes = 16;
const keyBytes = 32;
const checkBytes = 8;
const blockBytes = 16;

/** The magic, a random salt, and a value that identifies the key. */
export const cipherHeaderBytes: number = magic.length + saltBytes + checkBytes;

export interface FileCipher {
  /** What precedes the content in the file. */
  readonly header: Uint8Array;
  /** Returns a function that encrypts or decrypts consecutive bytes, from this offset of the content on. */
  readonly from: (offset: number) => (bytes: Uint8Array) => Uint8Array;
}

export const noCipher: FileCipher = { header: new Uint8Array(), from: () => (bytes) => bytes };

function derive(identity: string, salt: Uint8Array): FileCipher {
  const secret = Buffer.from(hkdfSync('sha256', identity, salt, 'kimberlite spool', keyBytes + checkBytes));
  return {
    header: Buffer.concat([magic, salt, secret.subarray(keyBytes)]),
    from(offset) {
      const counter = Buffer.alloc(blockBytes);
      counter.writeBigUInt64BE(BigInt(Math.floor(offset / blockBytes)), blockBytes - 8);
      const cipher = createCipheriv('aes-256-ctr', secret.subarray(0, keyBytes), counter);
      cipher.update(Buffer.alloc(offset % blockBytes));
      return (bytes) => cipher.update(bytes);
    },
  };
}

/**
 * Creates the cipher for a new file from the last key in the key file. That is the newest, because an operator rotates
 * keys by appending a new one and later removing the old one.
 */
export function newCipher(keys: BackupKeys | null): FileCipher {
  const identity = keys?.identities.at(-1);
  return identity === undefined ? noCipher : derive(identity, randomBytes(saltBytes));
}

/** A cipher with a random key that is never stored, for a file that no other process needs to read. */
export const temporaryCipher = (): FileCipher => ({
  ...derive(randomBytes(keyBytes).toString('hex'), randomBytes(saltBytes)),
  header: noCipher.header,
});

export const hasCipherHeader = (start: Uint8Array): boolean =>
  start.length === cipherHeaderBytes && magic.equals(start.subarray(0, magic.length));

/** The cipher of a file that begins with these bytes. */
export function cipherOf(path: string, start: Uint8Array, keys: BackupKeys | null): FileCipher {
  if (!hasCipherHeader(start)) return noCipher;
  if (keys === null)
    throw fail('KeyRequired', `${path} is encrypted.`, 'Name its key with --key-file or KIMBERLITE_BACKUP_KEY_FILE.');
  const salt = start.subarray(magic.length, magic.length + saltBytes);
  const found = keys.identities.map((each) => derive(each, salt)).find(({ header }) => !Buffer.compare(header, start));
  if (found !== undefined) return found;
  const fix = 'Use the key file that the archiver ran with. If this is that file, the spool is damaged.';
  throw fail('WrongKey', `No key in ${keys.file} decrypts ${path}.`, fix);
}
