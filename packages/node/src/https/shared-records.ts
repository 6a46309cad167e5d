import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '@kimberlite/host';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';
import {
  type CertificateRecord,
  isSameSubject,
  mergeRecords,
  parseRecords,
  type Subject,
} from './certificate-record.ts';

export interface SharedRecordsOptions {
  readonly replica: number;
  readonly subject: Subject;
  /** The data directory. Null for a node in memory. */
  readonly directory: string | null;
  readonly voters: () => readonly number[];
  /** Whether each other member is connected. */
  readonly connections: () => ReadonlyMap<number, boolean>;
  /**
   * Sends records to a member. Resolves with the result of that member's `SharedRecords.answer`, or with null on
   * failure. Never rejects.
   */
  readonly send: (member: number, records: readonly CertificateRecord[]) => Promise<unknown>;
  readonly logger: Logger;
}

const answerSchema = z.object({ isSaved: z.boolean(), records: z.unknown() });

/**
 * The pause after a failed exchange. A member that restarts does not wait for it, because it begins an exchange itself.
 */
const retryMs = 10_000;

/** This node's copy of the certificate records, which it keeps on disk and equal to the other members'. */
export class SharedRecords {
  /** The current records. The array is replaced only when its content changes, so it can be compared by identity. */
  records: readonly CertificateRecord[];
  private readonly options: SharedRecordsOptions;
  private readonly file: SavedFile;
  /** For each member, the `records` array that it has last confirmed saving. */
  private readonly confirmed = new Map<number, readonly CertificateRecord[]>();
  private readonly retryAtMs = new Map<number, number>();
  private isClosed = false;

  constructor(options: SharedRecordsOptions) {
    const { directory, logger, subject } = options;
    this.options = options;
    const contents = (): unknown => this.records;
    this.file = new SavedFile({ directory, name: 'acme.json', what: 'the public certificate', contents, logger });
    this.records = mergeRecords(parseRecords(this.file.read()), subject);
  }

  /** The record of this node's names and CA. */
  get own(): CertificateRecord | undefined {
    return this.records.find((record) => isSameSubject(record, this.options.subject));
  }

  /**
   * Takes another member's records, and returns this node's. Returns null to a replica that has been removed, which the
   * peer port still admits.
   */
  async answer(records: unknown, from: number): Promise<z.input<typeof answerSchema> | null> {
    if (!this.options.connections().has(from)) return null;
    return { isSaved: await this.merge(parseRecords(records)), records: this.records };
  }

  /**
   * Adds records and exchanges all with every connected member. Resolves to whether a majority of the voters has saved
   * them.
   */
  async share(...records: readonly CertificateRecord[]): Promise<boolean> {
    const { replica, connections, voters } = this.options;
    const holders = (await this.merge(records)) ? [replica] : [];
    await Promise.all(
      [...connections()].map(async ([member, isUp]) => isUp && (await this.exchange(member)) && holders.push(member)),
    );
    return 2 * voters().filter((voter) => holders.includes(voter)).length > voters().length;
  }

  /** Starts an exchange with each member that may differ. Call it regularly. */
  catchUp(): void {
    for (const [member, isUp] of this.options.connections()) {
      if (!isUp) {
        this.confirmed.delete(member);
        this.retryAtMs.delete(member);
      } else if (this.confirmed.get(member) !== this.records && performance.now() >= (this.retryAtMs.get(member) ?? 0))
        void this.exchange(member);
    }
  }

  /** Whether every other member is up and has `domains`, and so would answer a challenge. */
  get reachesAll(): boolean {
    return [...this.options.connections()].every(([member, isUp]) => isUp && this.confirmed.has(member));
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.file.close();
  }

  private async exchange(member: number): Promise<boolean> {
    const { records } = this;
    this.retryAtMs.set(member, performance.now() + retryMs);
    const answer = answerSchema.safeParse(await this.options.send(member, records)).data;
    await this.merge(parseRecords(answer?.records));
    if (answer?.isSaved !== true) return false;
    this.confirmed.set(member, records);
    this.retryAtMs.delete(member);
    return true;
  }

  private async merge(records: readonly CertificateRecord[]): Promise<boolean> {
    if (this.isClosed) return false;
    const merged = mergeRecords([...this.records, ...records], this.options.subject);
    if (!isDeepStrictEqual(merged, this.records)) {
      this.records = merged;
      this.file.save();
    }
    await this.file.saved();
    return !this.file.isFailing;
  }
}
