import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { LoadedBundle } from '@kimberlite/node';
import { syncPath } from '@kimberlite/tooling';
import { type ClusterDirectory, retiredName } from '../directory/cluster-directory.ts';
import { rotationFiles, type RotationKind } from '../directory/credential-files.ts';
import { readable } from '../directory/directory-login.ts';
import type { NewFile } from '../directory/new-files.ts';
import { createDirectoryWith, replaceFile, replaceWithBackup } from '../directory/replace-files.ts';
import { Bundle, type Entry, type Fingerprinter } from './bundle.ts';
import { type Member, nameOf } from './members.ts';

/** Step 1 trusts the new key beside the old one, step 2 uses it, and step 3 stops trusting the old one. */
export type Step = 1 | 2 | 3;

/** A file of the directory that a member has not loaded. */
export interface Copy {
  readonly replica: number;
  readonly host: string;
  readonly file: string;
  /** Where the member reads it. */
  readonly path: string;
}

/** What differs between rotating the CA and the signing key. */
export interface Credential {
  readonly kind: RotationKind;
  /** For messages, such as "signing key". */
  readonly noun: string;
  /** The file of everything that the nodes trust, and the file of the private key in use. */
  readonly bundleName: string;
  readonly keyName: string;
  readonly fingerprint: Fingerprinter;
  /** The CAs or signing keys that the member has loaded from its copy of `bundleName`. Null if it uses no such file. */
  readonly loadedBy: (member: Member) => (LoadedBundle & { readonly problem: string | null }) | null;
  readonly create: () => Promise<{ readonly privateKey: string; readonly publicPem: string }>;
  /** The entries that the rotation will remove. It must work without the old private key. */
  readonly findOld: (bundle: Bundle, members: readonly Member[]) => Promise<readonly Entry[]>;
  /** Returns the certificates or tokens that step 2 writes, signed with the new key. */
  readonly reissue: (rotation: Rotation, members: readonly Member[]) => Promise<readonly NewFile[]>;
  /** The reissued files that this member has not loaded yet. */
  readonly reissuedFor: (rotation: Rotation, member: Member) => readonly Copy[];
  /** Whether the directory lacks a reissued file for some member. That happens if the member joined after step 2. */
  readonly lacksReissued: (rotation: Rotation, members: readonly Member[]) => boolean;
  /** The reasons why step 3, which stops trusting the old key, would lock clients out. Empty if there are none. */
  readonly objections: (rotation: Rotation, members: readonly Member[]) => readonly string[];
  /** What each step did, and what the operator must do besides copying files to the nodes. */
  readonly texts: Readonly<Record<Step, { readonly done: string; readonly todo: readonly string[] }>>;
}

/**
 * A rotation's files. They are its only state: every method reads them again, and each write leaves them at a point
 * from which the next run continues.
 */
export class Rotation {
  readonly credential: Credential;
  readonly directory: ClusterDirectory;
  readonly names: ReturnType<typeof rotationFiles>;

  constructor(credential: Credential, directory: ClusterDirectory) {
    this.credential = credential;
    this.directory = directory;
    this.names = rotationFiles(credential.kind);
  }

  get hasBegun(): boolean {
    return this.directory.has(this.names.folder);
  }

  get oldFingerprints(): readonly string[] {
    return this.hasBegun ? this.bundle(this.names.oldPublic).fingerprints : [];
  }

  get newFingerprints(): readonly string[] {
    return this.hasBegun ? this.bundle(this.names.newPublic).fingerprints : [];
  }

  /** The last step whose files are all written, or 0. */
  written(members: readonly Member[]): Step | 0 {
    const { credential, directory } = this;
    const trusted = this.bundle().fingerprints;
    if (!this.newFingerprints.some((each) => trusted.includes(each))) return 0;
    const [key] = readable([credential.keyName], (name) => directory.read(name));
    if (key !== directory.read(this.names.newKey) || credential.lacksReissued(this, members)) return 1;
    return this.oldFingerprints.some((each) => trusted.includes(each)) ? 2 : 3;
  }

  /** What the members must still load of the files up to this step. */
  copies(step: Step | 0, members: readonly Member[]): readonly Copy[] {
    if (step === 0) return [];
    const { credential } = this;
    const wanted = new Set(this.bundle().fingerprints);
    return members.flatMap((member) => {
      const { replica, host } = member;
      const loaded = credential.loadedBy(member);
      const held = new Set(loaded?.fingerprints);
      const isCurrent = held.size === wanted.size && [...wanted].every((each) => held.has(each));
      return [
        ...(loaded === null || isCurrent ? [] : [{ replica, host, file: credential.bundleName, path: loaded.path }]),
        ...(step === 1 ? [] : credential.reissuedFor(this, member)),
      ];
    });
  }

  /** What the operator must correct on a member before any step. */
  faults(members: readonly Member[]): readonly string[] {
    const { bundleName, noun, loadedBy } = this.credential;
    const known = [...this.bundle().fingerprints, ...this.oldFingerprints, ...this.newFingerprints];
    return members.flatMap((member) => {
      const loaded = loadedBy(member);
      if (loaded === null)
        return `${nameOf(member)} uses no ${bundleName}. Secure it first, as docs/operations/security.md describes.`;
      if (loaded.problem !== null) return `${nameOf(member)} is ${loaded.problem}.`;
      // A member may trust a key that the directory lacks. Report that, because replacing the member's file would
      // silently withdraw the trust.
      if (loaded.fingerprints.every((each) => known.includes(each))) return [];
      const fix = `Append that to ${bundleName}, or remove it from ${loaded.path}.`;
      return `${nameOf(member)} trusts a ${noun} that ${bundleName} here lacks. ${fix}`;
    });
  }

  /** Returns the names of the files that it wrote. */
  async write(step: Step, members: readonly Member[]): Promise<readonly string[]> {
    const { credential, directory, names } = this;
    if (!this.hasBegun) await this.begin(members);
    if (step === 2) {
      // The key comes last, because it marks the step as written.
      const key = { name: credential.keyName, text: directory.read(names.newKey), isSecret: true };
      const files = [...(await credential.reissue(this, members)), key];
      for (const file of files) replaceWithBackup(directory.path, file, directory.file(names.folder));
      return files.map(({ name }) => name);
    }
    const bundle = this.bundle();
    const text = step === 1 ? bundle.with(directory.read(names.newPublic)) : bundle.without(this.oldFingerprints);
    replaceFile(directory.path, { name: credential.bundleName, text, isSecret: false });
    return [credential.bundleName];
  }

  /** Ends the rotation, and returns the directory that now holds the replaced files. */
  finish(): string {
    const { credential, directory, names } = this;
    const retired = directory.file(retiredName(credential.kind));
    mkdirSync(dirname(retired), { recursive: true, mode: 0o700 });
    renameSync(directory.file(names.folder), retired);
    syncPath(directory.path);
    // Delete the new key pair from the retired folder, which should hold no copy of a key in use.
    for (const name of [names.newKey, names.newPublic]) rmSync(join(retired, basename(name)));
    return retired;
  }

  private async begin(members: readonly Member[]): Promise<void> {
    const { credential, directory, names } = this;
    const old = await credential.findOld(this.bundle(), members);
    const { privateKey, publicPem } = await credential.create();
    createDirectoryWith(directory.file(names.folder), [
      { name: basename(names.newKey), text: privateKey, isSecret: true },
      { name: basename(names.newPublic), text: publicPem, isSecret: false },
      { name: basename(names.oldPublic), text: old.map(({ pem }) => `${pem.trimEnd()}\n`).join(''), isSecret: false },
    ]);
  }

  private bundle(name = this.credential.bundleName): Bundle {
    return new Bundle(this.directory.file(name), this.directory.read(name), this.credential.fingerprint);
  }
}
