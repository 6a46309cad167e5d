import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { CertificatePair } from '@kimberlite/auth/certificates';
import { decodeTextFile } from '@kimberlite/node';
import { fail, reportOf, UsageFailure } from '@kimberlite/tooling';

/** Reads a key, certificate or token. An error never repeats a secret that was given in place of its path. */
export function readCredential(path: string): string {
  try {
    return decodeTextFile(readFileSync(path));
  } catch (error) {
    if (/-----BEGIN|eyJ[\w-]+\.eyJ/.test(path)) {
      throw new UsageFailure('Expected the path of a file, not its contents. Save them to a file first.');
    }
    throw fail(
      'CannotRead',
      `${path} cannot be read (${reportOf(error).code}).`,
      'Check the path and its permissions.',
    );
  }
}

/** Reads a PEM file, and removes indentation and blank lines. Pasted text often has them, and OpenSSL refuses both. */
const readPem = (path: string, read: typeof readCredential): string =>
  read(path)
    .replace(/\s*[\r\n]\s*/g, '\n')
    .trim();

function readPrivateKey(path: string, example: string, read = readCredential): KeyObject {
  const text = readPem(path, read);
  try {
    // Pass an empty passphrase, so that OpenSSL does not prompt for one.
    return createPrivateKey({ key: text, passphrase: '' });
  } catch {
    const fix = `Use the ${example} that \`kimberlite init\` wrote, or convert your key with \`openssl pkey\`.`;
    throw fail('KeyInvalid', `${path} is not an unencrypted private key in PEM format.`, fix);
  }
}

const pemOf = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString();

export const readSigningKey = (path: string): string => pemOf(readPrivateKey(path, 'signing-key.pem'));

function readCertificates(path: string, read: typeof readCredential): readonly X509Certificate[] {
  const blocks = readPem(path, read).match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g) ?? [''];
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch {
    throw fail('AuthorityInvalid', `${path} is not a complete certificate in PEM format.`, 'Copy or convert it again.');
  }
}

export interface Authority extends CertificatePair {
  readonly expiresAtMs: number;
  /** The PEM text that must follow a certificate from this CA. Empty for a root CA. */
  readonly intermediates: string;
}

/**
 * Reads a CA's certificate and private key. The certificate file may hold several CAs, as it does during a rotation, so
 * the one that matches the key is used.
 */
export function readAuthority(certPath: string, keyPath: string, read = readCredential): Authority {
  const certificates = readCertificates(certPath, read);
  const key = readPrivateKey(keyPath, 'ca-key.pem', read);
  const [own] = certificates
    .filter((certificate) => certificate.ca && certificate.checkPrivateKey(key))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
  if (own === undefined) {
    const fix =
      'If the CA was replaced, replace this key with the one that `kimberlite cert ca` wrote, or pass that as --ca-key.';
    throw fail('AuthorityInvalid', `${keyPath} is not the key of a CA in ${certPath}.`, fix);
  }
  const expiresAtMs = Date.parse(own.validTo);
  if (expiresAtMs <= Date.now()) {
    const fix = 'Create a new one with `kimberlite cert ca`.';
    throw fail('AuthorityInvalid', `The CA in ${certPath} expired on ${own.validTo}.`, fix);
  }
  const isIntermediate = ({ issuer, subject }: X509Certificate): boolean => issuer !== subject;
  const intermediates = isIntermediate(own) ? [...new Set([own, ...certificates])].filter(isIntermediate).join('') : '';
  return { cert: own.toString(), key: pemOf(key), expiresAtMs, intermediates };
}
