import {
  type Host,
  isFitForPrimary,
  type Logger,
  placementTickMs,
  PrimaryPlacement,
  type ShellStatus,
} from '@kimberlite/host';
import { membersOf } from '@kimberlite/vsr';
import { type ZoneProfile, zonesMax } from '@kimberlite/wire';
import type { TransferAnswer } from '../admin/admin-actions.ts';
import type { LiveSettings } from '../config/live-settings.ts';
import type { PeerNetwork } from '../peers/peer-network.ts';
import { announceHandover } from './announce-handover.ts';
import { finishAttempts } from './finish-attempts.ts';

/** The longest that a transfer waits for started actions. The operator's command gives up after 15 seconds. */
const transferGraceMsMax = 10_000;
/**
 * How long background actions stay paused after a handover begins, so that the view has time to change. If this replica
 * is then still the primary, it resumes starting them.
 */
const viewChangeMs = 1000;

export interface ZoneKeeperOptions {
  readonly settings: LiveSettings;
  readonly host: Host<unknown>;
  readonly peers: Pick<PeerNetwork, 'sendProfile' | 'isConnected'>;
  readonly logger: Logger;
}

type ZoneStatus = Pick<ShellStatus, 'zone' | 'primaryZones' | 'memberZones' | 'primaryHoldSeconds'>;

/** Keeps the primary role in a preferred zone: feeds `PrimaryPlacement`, and makes the transfers that it asks for. */
export class ZoneKeeper {
  private readonly options: ZoneKeeperOptions;
  private readonly placement = new PrimaryPlacement();
  /** Each peer's zone. It outlives the connection, so that `status` can show which zone is down. */
  private readonly zones = new Map<number, string | null>();
  private isFit = false;
  private handingOver: Promise<TransferAnswer> | null = null;
  private timer: NodeJS.Timeout | undefined;

  constructor(options: ZoneKeeperOptions) {
    this.options = options;
    options.settings.onChange(() => this.start());
  }

  /**
   * Starts the periodic check of the primary's zone, unless `primaryZones` is empty, and sends this node's profile to
   * its peers.
   */
  start(): void {
    clearInterval(this.timer);
    if (this.options.host.phase !== 'running') return;
    if (this.own().primaryZones.length > 0) this.timer = setInterval(() => this.tick(), placementTickMs).unref();
    else this.isFit = false;
    this.options.peers.sendProfile();
  }

  /**
   * Stops the checks, and tells the peers that this node is unfit to be primary. Call it before the node hands over, so
   * that no peer chooses it meanwhile.
   */
  stop(): void {
    clearInterval(this.timer);
    this.isFit = false;
    this.options.peers.sendProfile();
  }

  profile(): ZoneProfile {
    return { ...this.own(), hold: this.placement.hold(performance.now()) };
  }

  received(peer: number, profile: ZoneProfile): void {
    this.zones.set(peer, profile.zone);
    this.placement.received(peer, profile, performance.now());
  }

  disconnected(peer: number): void {
    this.placement.disconnected(peer, performance.now());
  }

  /**
   * Hands over the primary's role at an operator's request. The role then stays where it lands, whichever zone is
   * preferred.
   */
  async transfer(to?: number): Promise<TransferAnswer> {
    const { host, peers } = this.options;
    const { view, role, replica } = host.statusRow();
    const answer = to === replica && role === 'primary' ? ({ ok: true } as const) : await this.handOver();
    if (!answer.ok) return answer;
    this.placement.transferred(view, performance.now());
    peers.sendProfile();
    return answer;
  }

  /** The zone fields of the status row. A cluster without zones has none. */
  describe(): ZoneStatus {
    const { zone, primaryZones, hold } = this.profile();
    const memberZones = membersOf(this.options.host.group()).flatMap((replica) => {
      const known = this.zones.get(replica) ?? null;
      return known === null ? [] : { replica, zone: known };
    });
    return {
      ...(zone !== null && { zone }),
      ...(memberZones.length > 0 && { memberZones }),
      ...(primaryZones.length > 0 && { primaryZones }),
      ...(primaryZones.length > 0 && hold !== null && { primaryHoldSeconds: Math.ceil(hold.remainingMs / 1000) }),
    };
  }

  private own(): Omit<ZoneProfile, 'hold'> {
    const { zone = null, primaryZones = [] } = this.options.settings.current;
    return { zone, primaryZones: primaryZones.slice(0, zonesMax), isFit: this.isFit };
  }

  private tick(): void {
    const { host, peers, settings, logger } = this.options;
    const members = host.inspect()?.members;
    if (host.phase !== 'running' || members === undefined) return this.stop();
    const row = host.statusRow();
    this.isFit = isFitForPrimary(row);
    peers.sendProfile();
    const situation = {
      self: row.replica,
      voters: row.voters,
      view: row.view,
      primary: row.status === 'normal' ? row.primary : null,
      mayHandOver:
        this.handingOver === null &&
        row.health?.writes?.problem === null &&
        members.changing === null &&
        members.replacing === null,
      own: this.own(),
      connected: row.voters.filter((voter) => peers.isConnected(voter)),
      failureTimeoutMs: settings.current.failureTimeoutMs,
    };
    const handOver = this.placement.decide(situation, performance.now());
    if (handOver === null) return;
    logger.write('info', 'handing the primary role to a preferred zone', { ...handOver });
    void this.handOver();
  }

  private async handOver(): Promise<TransferAnswer> {
    const { host, peers, settings, logger } = this.options;
    // A backup or a sole voter cannot hand over. Let the host give the refusal.
    if (host.status()?.role !== 'primary' || host.group().voters.length === 1) return host.transfer();
    const graceMs = Math.min(settings.current.stopGraceMs, transferGraceMsMax);
    return (this.handingOver ??= finishAttempts(host, logger, graceMs).then(async (resume) => {
      await announceHandover(host, peers, graceMs);
      this.handingOver = null;
      setTimeout(resume, viewChangeMs).unref();
      return host.transfer();
    }));
  }
}
