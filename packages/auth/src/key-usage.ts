import type { KeyObject } from 'node:crypto';
import { fingerprintOf } from './keys.ts';

/** The last use of one subject's tokens. */
export interface TokenUse {
  readonly subject: string | null;
  readonly usedAgoMs: number;
}

interface Use {
  readonly usedAtMs: number;
  readonly expiresAtMs: number;
}

/** Subjects that are remembered for each key. The least recent is forgotten first. */
const subjectsMax = 256;

/** Remembers whose tokens each key has verified, so that an operator can tell whether a key is still needed. */
export class KeyUsage {
  /** The last use by key fingerprint, then by subject. Each inner map has its least recent use first. */
  private readonly uses = new Map<string, Map<string | null, Use>>();

  note(key: KeyObject, subject: string | null, expiresAtMs: number): void {
    const fingerprint = fingerprintOf(key);
    const uses = this.uses.get(fingerprint) ?? new Map<string | null, Use>();
    const earlierMs = uses.get(subject)?.expiresAtMs ?? 0;
    uses.delete(subject);
    uses.set(subject, { usedAtMs: performance.now(), expiresAtMs: Math.max(expiresAtMs, earlierMs) });
    if (uses.size > subjectsMax) uses.delete(uses.keys().next().value ?? null);
    this.uses.set(fingerprint, uses);
  }

  /** The last use of `key` by each subject, except subjects whose tokens have all expired. */
  of(key: KeyObject): readonly TokenUse[] {
    return [...(this.uses.get(fingerprintOf(key)) ?? [])]
      .filter(([, { expiresAtMs }]) => expiresAtMs > Date.now())
      .map(([subject, { usedAtMs }]) => ({ subject, usedAgoMs: Math.round(performance.now() - usedAtMs) }));
  }
}
