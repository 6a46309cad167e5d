import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '@kimberlite/host';
import type { MoveTenant } from '@kimberlite/kernel';
import { ClusterDialer } from '../fleet/cluster-dialer.ts';
import { type Fleet, proofHeader } from '../fleet/fleet.ts';
import type { Release, SwitchReport } from '../fleet/node-proof.ts';
import { LogThrottle } from '../logging/log-throttle.ts';

// Between the steps `release` and `activate` of a move, neither cluster serves the tenant. If `kimberlite tenant move`
// died then, the tenant would stay unavailable until an operator noticed.
//
// The source's primary therefore reports a release that has lasted too long to the target. The target activates its
// copy and answers `arrived`, and the source finishes the move. If an abort had already discarded the copy, the answer
// is `discarded`, and the source serves the tenant again. The command takes the same steps, so it is safe if it is
// still running.

export const switchPath = '/v1/fleet/switch';

/**
 * How long a tenant stays released before the nodes complete its move themselves. A running `kimberlite tenant move`
 * finishes sooner, even through a failover.
 */
const abandonedAfterMs = 15_000;
const checkEveryMs = 2_500;
/** The time for one step to commit. A request to the target gets twice as long. */
const stepTimeoutMs = 5_000;

export interface SwitchKeeperOptions {
  readonly fleet: Fleet;
  readonly cluster: string;
  readonly isPrimary: () => boolean;
  /** Sends a step to this cluster, and resolves with whether it is known to have succeeded. */
  readonly takeStep: (step: MoveTenant, timeoutMs: number) => Promise<boolean>;
  readonly logger: Logger;
}

/**
 * Completes a tenant's move if `kimberlite tenant move` died while neither cluster served the tenant. It implements
 * both the source's side and the target's.
 */
export class SwitchKeeper {
  private readonly options: SwitchKeeperOptions;
  private readonly dialer: ClusterDialer;
  private readonly failures = new LogThrottle();
  /** The ids of the moves that this node is trying to complete. */
  private readonly running = new Set<string>();

  constructor(options: SwitchKeeperOptions) {
    this.options = options;
    this.dialer = new ClusterDialer(options.fleet);
  }

  start(closing: AbortSignal): void {
    const timer = setInterval(() => this.check(closing), checkEveryMs).unref();
    closing.addEventListener('abort', () => {
      clearInterval(timer);
      this.dialer.close();
    });
  }

  /**
   * On the target cluster, handles the source's report that it has released a tenant. Resolves with a signed report
   * that the copy was activated or discarded, or with null if that is unknown.
   */
  async answer(request: Pick<IncomingMessage, 'headers'>): Promise<string | null> {
    const { fleet, takeStep } = this.options;
    const report = this.reportIn(request);
    if (report?.phase !== 'released') return null;
    const { release, from } = report;
    const record = fleet.recordOf(release.tenantId);
    // If the record is of another move, use its `arrival`: the tenant may have arrived and begun its next move since.
    const own = record?.move === release.move ? record : record?.arrival;
    if (own?.move !== release.move || own.copy !== release.copy || own.cluster !== from) return null;
    if (own.phase === 'discarded') return fleet.sign({ report: { phase: 'discarded', to: from, release } });
    const isActive = await takeStep({ type: 'MoveTenant', step: 'activate', ...release }, stepTimeoutMs);
    return isActive ? fleet.sign({ report: { phase: 'arrived', to: from, release } }) : null;
  }

  /**
   * Returns the signed report in a message, or null unless it is addressed to this cluster's id. A cluster restored
   * from a backup has the same move records under a new id, and must not decide the move.
   */
  private reportIn(message: Pick<IncomingMessage, 'headers'>): (SwitchReport & { readonly from: string }) | null {
    const sender = this.options.fleet.senderOf(message);
    return sender?.report?.to === this.options.cluster ? { from: sender.cluster, ...sender.report } : null;
  }

  private check(closing: AbortSignal): void {
    if (!this.options.isPrimary()) return;
    for (const release of this.options.fleet.releases()) {
      if (this.running.has(release.move)) continue;
      this.running.add(release.move);
      void this.complete(release, closing).finally(() => this.running.delete(release.move));
    }
  }

  /**
   * On the source cluster, asks the target to complete the move. It tries the target's endpoints in turn for as long as
   * the tenant stays released.
   */
  private async complete(release: Release, signal: AbortSignal): Promise<void> {
    const { fleet, isPrimary, logger } = this.options;
    const { tenantId, move } = release;
    for (let turn = 0; ; turn++) {
      await sleep(turn === 0 ? abandonedAfterMs : checkEveryMs, undefined, { signal, ref: false }).catch(() => {});
      const record = signal.aborted || !isPrimary() ? undefined : fleet.recordOf(tenantId);
      const endpoint = record?.endpoints[turn % record.endpoints.length];
      if (record?.move !== move || record.phase !== 'released' || record.cluster === null || !endpoint) return;
      await this.settle(release, record.cluster, endpoint).catch((error: unknown) => {
        if (signal.aborted || !this.failures.shouldLog(move)) return;
        const message = `cannot complete the move of tenant ${tenantId}; run \`kimberlite tenant move ${tenantId}\``;
        logger.write('warn', message, { tenantId, endpoint, error: String(error) });
      });
    }
  }

  private async settle(release: Release, target: string, endpoint: string): Promise<void> {
    const { takeStep, logger } = this.options;
    const response = await this.send(endpoint, { phase: 'released', to: target, release });
    const report = this.reportIn(response);
    if (report?.from !== target || report.phase === 'released' || !isDeepStrictEqual(report.release, release))
      throw new Error(`the target did not confirm its copy (HTTP status ${response.statusCode})`);
    const { tenantId, move, copy } = release;
    const step = report.phase === 'arrived' ? ({ step: 'finish' } as const) : ({ step: 'cancel', copy } as const);
    if (!(await takeStep({ type: 'MoveTenant', tenantId, move, ...step }, stepTimeoutMs)))
      throw new Error(`this cluster did not commit the step "${step.step}"`);
    logger.write('warn', 'ended a move whose command had stopped during the switch', { tenantId, copy: report.phase });
  }

  private send(endpoint: string, report: SwitchReport): Promise<IncomingMessage> {
    const headers = { [proofHeader]: this.options.fleet.sign({ report }) };
    const signal = AbortSignal.timeout(2 * stepTimeoutMs);
    return new Promise((resolve, reject) =>
      this.dialer
        .request(endpoint, { method: 'POST', path: switchPath, headers, isEncrypted: false, signal })
        .on('error', reject)
        .on('response', (response) => resolve(response.resume()))
        .end(),
    );
  }
}
