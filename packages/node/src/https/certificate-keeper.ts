import { generateKeyPairSync } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import type { StatusWarning } from '@kimberlite/wire';
import type { PublicCertificateStatus } from '../security/loaded-credentials.ts';
import { type Certificate, type CertificateRecord, certificateToServe, newRecord } from './certificate-record.ts';
import type { NameVerdict } from './name-check.ts';
import { NameWatch } from './name-watch.ts';
import { noMajority, OrderAttempt } from './order-attempt.ts';
import { dueAtMs, nextAttemptAtMs, warningAtMs } from './order-schedule.ts';
import type { OrderInput, RunOrder } from './order-thread.ts';
import { SharedRecords, type SharedRecordsOptions } from './shared-records.ts';

export interface CertificateKeeperOptions extends SharedRecordsOptions, Pick<OrderInput, 'email' | 'caPath'> {
  /** The view in which this node is the primary, or null. */
  readonly primaryView: () => number | null;
  readonly order: RunOrder;
  /** Checks whether the names reach the cluster. Never rejects. Without it, only the CA finds out. */
  readonly checkNames?: () => Promise<NameVerdict>;
}

export type RenewAnswer =
  { readonly ok: true } | { readonly ok: false; readonly reason: string; readonly again: boolean };

const tickMs = 500;
/**
 * How long a certificate order is postponed while a member is unreachable. The member may only be restarting, and
 * validation would fail if the CA dialled its address.
 */
const absenceMs = 20_000;
const attemptTimeoutMs = 300_000;

const timeOf = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+/, '');

const newAccountKey = (): string =>
  String(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }));

/** Holds the certificate of `domains`. On the primary, it also orders and renews it. */
export class CertificateKeeper {
  readonly shared: SharedRecords;
  private readonly options: CertificateKeeperOptions;
  private timer: NodeJS.Timeout | undefined;
  private running: { readonly view: number; readonly stop: AbortController } | null = null;
  private reachedAllAtMs = performance.now();
  private triedAtMs = 0;
  private lacksMajority = false;
  /** Set while this node is the primary and a certificate is due. */
  private names: NameWatch | undefined;
  private context: SecureContextOptions | undefined;

  constructor(options: CertificateKeeperOptions) {
    this.options = options;
    this.shared = new SharedRecords(options);
  }

  /** Starts the periodic check for a due order. Call it once the replica's log is open. */
  start(): void {
    this.reachedAllAtMs = performance.now();
    this.timer = setInterval(() => this.tick(), tickMs).unref();
  }

  close(): Promise<void> {
    clearInterval(this.timer);
    this.running?.stop.abort('the node stopped during the order');
    return this.shared.close();
  }

  served(): Certificate | null {
    return certificateToServe(this.shared.records, this.options.subject, Date.now());
  }

  /** The TLS options with the current certificate. It returns the same object until the certificate changes. */
  secureContext(): SecureContextOptions | undefined {
    const served = this.served();
    if (served !== null && served.cert !== this.context?.cert)
      this.context = { cert: served.cert, key: served.key, minVersion: 'TLSv1.2' };
    return this.context;
  }

  answerTo(token: string): string | undefined {
    return this.shared.records.flatMap(({ order }) => order?.challenges ?? []).find((each) => each.token === token)
      ?.answer;
  }

  /** Has the certificate ordered now, unless that could exceed the CA's limits. */
  async renew(): Promise<RenewAnswer> {
    const view = this.options.primaryView();
    if (view === null) return { ok: false, reason: 'only the primary renews the certificate', again: true };
    if (!(await this.shared.share())) return { ok: false, reason: noMajority, again: true };
    if (this.running !== null) return { ok: true };
    const before = this.recordIn(view);
    const record: CertificateRecord = { ...before, revision: before.revision + 1, request: 'new' };
    const atMs = nextAttemptAtMs(record, this.shared.records, Date.now());
    if (atMs > Date.now())
      return { ok: false, reason: `the CA's rate limits allow no order before ${timeOf(atMs)}`, again: false };
    return (await this.shared.share(record)) ? { ok: true } : { ok: false, reason: noMajority, again: true };
  }

  status(): PublicCertificateStatus {
    const { own } = this.shared;
    const missed = this.names?.problem ?? null;
    const problem = [own?.problem ?? [], missed ?? []].flat().join('. Besides, ') || null;
    return {
      names: this.options.subject.names,
      fingerprint: own?.certificate?.fingerprint ?? null,
      expiresAtMs: own?.certificate?.toMs ?? null,
      isRequested: own?.request != null,
      isOrdering: this.running !== null,
      problem: this.lacksMajority ? noMajority : problem,
      nextAttemptInMs: Math.max(0, this.nextAtMs() - Date.now()),
      ...(missed !== null && { awaitsName: true }),
    };
  }

  warnings(): readonly StatusWarning[] {
    const { names, problem, nextAttemptInMs, awaitsName } = this.status();
    const certificate = this.shared.own?.certificate ?? null;
    const warning = (kind: string, state: string): readonly StatusWarning[] => {
      const others = names.length > 1 ? ` and ${names.length - 1} more` : '';
      const why =
        problem ?? 'if this lasts, check that the cluster has a primary with the same `domains` and `acmeDirectory`';
      const sooner = awaitsName ? ', or once the name reaches the cluster' : '';
      const next = nextAttemptInMs > 0 ? `. The next attempt is at ${timeOf(this.nextAtMs())}${sooner}` : '';
      const message = `the certificate for ${names[0]}${others} ${state}: ${why}${next}`;
      return [{ code: `public-certificate-${kind}`, message }];
    };
    if (certificate === null) return warning('missing', 'has not been issued yet');
    if (Date.now() >= certificate.toMs) return warning('missing', `expired at ${timeOf(certificate.toMs)}`);
    const state = `expires at ${timeOf(certificate.toMs)}, and is not renewed yet`;
    if (Date.now() >= warningAtMs(certificate)) return warning('expiring', state);
    // The check of the names is no reason to warn, because it always fails in some networks.
    return this.lacksMajority || this.shared.own?.problem != null ? warning('failing', state) : [];
  }

  private get record(): CertificateRecord {
    return this.shared.own ?? newRecord(this.options.subject, '');
  }

  private nextAtMs(): number {
    return nextAttemptAtMs(this.record, this.shared.records, Date.now(), this.names?.standing);
  }

  private tick(): void {
    const { shared, running, record } = this;
    shared.catchUp();
    if (shared.reachesAll) this.reachedAllAtMs = performance.now();
    const { primaryView, checkNames } = this.options;
    const view = primaryView();
    if (running !== null) {
      if (running.view !== view) running.stop.abort('the primary changed during the order');
      return;
    }
    const isDue = view !== null && dueAtMs(record, Date.now()) <= Date.now();
    this.names = isDue ? (this.names ?? (checkNames && new NameWatch(checkNames))) : undefined;
    if (view === null || this.nextAtMs() > Date.now()) {
      this.lacksMajority = false;
      this.names?.poll();
    } else if (!this.waitsForMembers() && (record.request === 'new' || this.names?.confirm() !== false))
      void this.attempt(view);
  }

  private waitsForMembers(): boolean {
    const { reachesAll, own } = this.shared;
    if (this.lacksMajority) return performance.now() - this.triedAtMs < absenceMs;
    return !reachesAll && own?.request == null && performance.now() - this.reachedAllAtMs < absenceMs;
  }

  private async attempt(view: number): Promise<void> {
    const { order, email, caPath, logger, subject } = this.options;
    const stop = new AbortController();
    const late = `the CA did not finish the order within ${attemptTimeoutMs / 1000} s`;
    const deadline = setTimeout(() => stop.abort(late), attemptTimeoutMs).unref();
    this.running = { view, stop };
    // Exchange records before ordering: another member may hold the certificate, or know of a failed attempt.
    this.lacksMajority = !(await this.shared.share());
    this.triedAtMs = performance.now();
    if (!this.lacksMajority && !stop.signal.aborted && this.nextAtMs() <= Date.now()) {
      const fields = { names: subject.names };
      logger.write('info', 'ordering the public certificate', fields);
      this.names?.noteAttempt();
      const attempt = new OrderAttempt(this.shared, this.recordIn(view));
      const problem = await attempt.run((input) => order({ email, caPath, ...input }, stop.signal));
      if (problem === null) {
        this.names = undefined;
        logger.write('info', 'obtained the public certificate', fields);
      } else logger.write('warn', `the order of the public certificate failed: ${problem}`, fields);
    }
    clearTimeout(deadline);
    this.running = null;
  }

  /**
   * Returns the certificate record that the primary of `view` is to update, creating it if necessary. A new record
   * reuses the account key of any other record for the same CA.
   */
  private recordIn(view: number): CertificateRecord {
    const { subject } = this.options;
    const { own, records } = this.shared;
    const accountKey = records.find(({ directory }) => directory === subject.directory)?.accountKey;
    const record = own ?? newRecord(subject, accountKey ?? newAccountKey());
    return { ...record, view: Math.max(view, record.view) };
  }
}
