import { createPublicKey, X509Certificate } from 'node:crypto';
import { fingerprintOf } from '@kimberlite/auth/verifier';
import { fail } from '@kimberlite/tooling';

/** A certificate or a public key in a file. */
export interface Entry {
  readonly pem: string;
  /** The fingerprint, in the form in which a node reports it. */
  readonly fingerprint: string;
}

export type Fingerprinter = (pem: string) => string;

export const certificateFingerprint: Fingerprinter = (pem) => new X509Certificate(pem).fingerprint256;
export const keyFingerprint: Fingerprinter = (pem) => fingerprintOf(createPublicKey(pem));

/** Matches a PEM block. It also matches a truncated block, so that the damage is reported instead of skipped. */
const blocks = /-----BEGIN [^-]*(?:-----[^-]*(?:-----END [^-]*-----[ \t]*\r?\n?)?)?/g;

/** A file of PEM blocks. A change keeps the other blocks, and the comments between them. */
export class Bundle {
  readonly entries: readonly Entry[];
  private readonly text: string;

  constructor(path: string, text: string, fingerprint: Fingerprinter) {
    this.text = text;
    const invalid = (problem: string): Error =>
      fail('BundleInvalid', `${path} ${problem}.`, 'Copy it back from a node.');
    // Refuse a private key, because this file is copied to every node and client.
    if (text.includes('PRIVATE KEY')) throw invalid('contains a private key');
    this.entries = (text.match(blocks) ?? []).map((pem, index) => {
      try {
        return { pem, fingerprint: fingerprint(pem) };
      } catch {
        throw invalid(`has a damaged PEM block (number ${index + 1})`);
      }
    });
    if (this.entries.length === 0) throw invalid('has no PEM block');
  }

  get fingerprints(): readonly string[] {
    return this.entries.map(({ fingerprint }) => fingerprint);
  }

  with(pem: string): string {
    return `${this.text.trimEnd()}\n${pem}`;
  }

  without(fingerprints: readonly string[]): string {
    const removed = this.entries.filter(({ fingerprint }) => fingerprints.includes(fingerprint));
    return this.text.replace(blocks, (block) => (removed.some(({ pem }) => pem === block) ? '' : block));
  }
}
