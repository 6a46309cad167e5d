import { createReadStream } from 'node:fs';
import { decodeTextFile } from '@kimberlite/node';
import { fail, reportOf } from '@kimberlite/tooling';
import { joined, sliced } from './object-store.ts';

/** An identity file has a few lines. The limit stops a wrong path from filling the memory. */
const keyFileBytesMax = 65_536;

/** The keys of an age identity file. */
export interface BackupKeys {
  readonly file: string;
  readonly identities: readonly string[];
  readonly recipients: readonly string[];
}

/** The text of a new identity file, as `age-keygen` writes it. */
export async function generateKeyFile(): Promise<{ readonly text: string; readonly recipient: string }> {
  const age = await import('age-encryption');
  const identity = await age.generateX25519Identity();
  const recipient = await age.identityToRecipient(identity);
  return { text: `# created: ${new Date().toISOString()}\n# public key: ${recipient}\n${identity}\n`, recipient };
}

function whatIs(line: string): string {
  if (/^age1/i.test(line)) return 'is a public key, but a backup needs the secret key to verify itself';
  if (/^AGE-PLUGIN-/i.test(line)) return 'is the key of an age plugin, which is not supported';
  if (/^(age-encryption\.org|-----BEGIN AGE)/.test(line)) return 'begins an encrypted file; decrypt it first';
  return /^AGE-SECRET-KEY-/i.test(line) ? 'is an incomplete or mistyped key' : 'is not an age secret key';
}

/** Parses an `age` identity file. Errors never quote its text, which is secret. */
export async function parseKeyFile(file: string, bytes: Uint8Array): Promise<BackupKeys> {
  const age = await import('age-encryption');
  const fix = 'Give a file from `kimberlite backup --new-key FILE` or `age-keygen`, with a line AGE-SECRET-KEY-1….';
  const [identities, recipients]: [string[], string[]] = [[], []];
  const lines = decodeTextFile(bytes).split(/\r\n|\r|\n/);
  for (const [i, line] of lines.map((each) => each.trim()).entries()) {
    if (line === '' || line.startsWith('#')) continue;
    const identity = line.toUpperCase();
    const recipient = await age.identityToRecipient(identity).catch(() => null);
    if (recipient === null) throw fail('KeyInvalid', `Line ${i + 1} of ${file} ${whatIs(line)}.`, fix);
    if (recipients.includes(recipient)) continue;
    identities.push(identity);
    recipients.push(recipient);
  }
  if (identities.length === 0) throw fail('KeyInvalid', `${file} contains no key.`, fix);
  return { file, identities, recipients };
}

export async function readKeyFile(file: string): Promise<BackupKeys> {
  const fix = 'Check --key-file or KIMBERLITE_BACKUP_KEY_FILE.';
  const bytes = await joined(sliced(createReadStream(file), 0, keyFileBytesMax + 1)).catch((error) => {
    throw fail('KeyInvalid', `The key file ${file} cannot be read: ${reportOf(error).message}.`, fix);
  });
  if (bytes.length > keyFileBytesMax) throw fail('KeyInvalid', `${file} is too large for a key file.`, fix);
  return parseKeyFile(file, bytes);
}
