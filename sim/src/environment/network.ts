import { type RandomState, randomChance } from '@kimberlite/base';
import { FrameArchive } from './frame-archive.ts';
import { randomExponential } from '../random.ts';
import type { Scheduler } from './scheduler.ts';
import { digestBytes, type Trace } from '../trace.ts';

/** What one link does to frames. */
export interface LinkFaults {
  readonly latencyMinUs: number;
  readonly latencyMeanUs: number;
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** Whether frames may overtake each other. Otherwise a link keeps their order, as a connection does. */
  readonly reorder: boolean;
  /** Chance that sending a frame also delivers an old one of the same link again. */
  readonly replayRate: number;
  /** The bandwidth of a link, or 0 for no limit. */
  readonly bytesPerSecond: number;
}

export const calmLink: LinkFaults = {
  latencyMinUs: 100,
  latencyMeanUs: 300,
  lossRate: 0,
  duplicateRate: 0,
  reorder: false,
  replayRate: 0,
  bytesPerSecond: 0,
};

/** The most frames in flight on one link. More are dropped, as by a bounded send queue. */
const linkFramesMax = 4096;

interface Link {
  cut: boolean;
  clogged: boolean;
  lastArrivalUs: number;
  /** With limited bandwidth, when the link finishes sending its earlier frames. */
  busyUntilUs: number;
  inFlight: number;
  readonly held: Uint8Array[];
  readonly old: FrameArchive;
}

export interface NetworkCounts {
  sent: number;
  sentBytes: number;
  delivered: number;
  lost: number;
  duplicated: number;
  reordered: number;
  replayed: number;
  cut: number;
  clogged: number;
}

export function randomLatencyUs(random: RandomState, faults: LinkFaults): number {
  const mean = Math.max(0, faults.latencyMeanUs - faults.latencyMinUs);
  return Math.floor(faults.latencyMinUs + randomExponential(random, mean));
}

/**
 * The links between replicas. They carry the real codec's frames. Each direction is a separate link, so a partition may
 * be one-way. Sending never fails: a lost frame is simply not delivered.
 */
export class SimNetwork {
  readonly counts: NetworkCounts = {
    sent: 0,
    sentBytes: 0,
    delivered: 0,
    lost: 0,
    duplicated: 0,
    reordered: 0,
    replayed: 0,
    cut: 0,
    clogged: 0,
  };
  /** Called with every frame before it enters its link. Returning false drops the frame. */
  intercept: ((from: number, to: number, frame: Uint8Array) => boolean) | null = null;
  /** Each is called with every frame that arrives. */
  readonly taps = new Set<(to: number, frame: Uint8Array) => void>();
  private readonly scheduler: Scheduler;
  private readonly trace: Trace;
  private readonly random: RandomState;
  private readonly links: Link[][];
  private readonly deliver: (from: number, to: number, frame: Uint8Array) => void;
  private faults: LinkFaults = calmLink;
  /** Whether links keep a sample of their frames for replay. */
  keepsOld = false;

  constructor(options: {
    readonly scheduler: Scheduler;
    readonly trace: Trace;
    readonly nodes: number;
    readonly deliver: (from: number, to: number, frame: Uint8Array) => void;
  }) {
    this.scheduler = options.scheduler;
    this.trace = options.trace;
    this.deliver = options.deliver;
    this.random = options.scheduler.random('network');
    this.links = Array.from({ length: options.nodes }, () =>
      Array.from({ length: options.nodes }, () => ({
        cut: false,
        clogged: false,
        lastArrivalUs: 0,
        busyUntilUs: 0,
        inFlight: 0,
        held: [],
        old: new FrameArchive(),
      })),
    );
  }

  get linkFaults(): LinkFaults {
    return this.faults;
  }

  setFaults(faults: LinkFaults): void {
    this.faults = faults;
  }

  send(from: number, to: number, frame: Uint8Array): void {
    const link = this.links[from]?.[to];
    if (link === undefined || from === to) return;
    this.counts.sent += 1;
    this.counts.sentBytes += frame.length;
    this.trace.event(
      this.scheduler.nowUs,
      'send',
      digestBytes(frame, from * 16 + to),
      () => `${from}→${to} ${frame.length} B`,
    );
    if (this.intercept !== null && !this.intercept(from, to, frame)) return;
    if (link.cut) {
      this.counts.cut += 1;
      return;
    }
    if (link.clogged) {
      this.counts.clogged += 1;
      if (link.held.length < linkFramesMax) link.held.push(frame);
      return;
    }
    this.launch(from, to, link, frame);
  }

  private launch(from: number, to: number, link: Link, frame: Uint8Array): void {
    const { faults, random } = this;
    if (randomChance(random, faults.lossRate) || link.inFlight >= linkFramesMax) {
      this.counts.lost += 1;
      return;
    }
    this.arrive(from, to, link, frame);
    if (randomChance(random, faults.duplicateRate)) {
      this.counts.duplicated += 1;
      this.arrive(from, to, link, frame);
    }
    if (!this.keepsOld) return;
    link.old.add(random, frame);
    if (faults.replayRate > 0 && randomChance(random, faults.replayRate)) this.sendOld(from, to);
  }

  /** Delivers an old frame again. Returns false if none was kept, or the link is cut or full. */
  sendOld(from: number, to: number): boolean {
    const link = this.links[from]?.[to];
    const old = link?.old.draw(this.random) ?? null;
    if (link === undefined || old === null || link.cut || link.inFlight >= linkFramesMax) return false;
    this.counts.replayed += 1;
    this.arrive(from, to, link, old);
    return true;
  }

  private arrive(from: number, to: number, link: Link, frame: Uint8Array): void {
    const { scheduler, faults } = this;
    let sentUs = scheduler.nowUs;
    if (faults.bytesPerSecond > 0) {
      sentUs = Math.max(sentUs, link.busyUntilUs) + Math.ceil((frame.length / faults.bytesPerSecond) * 1_000_000);
      link.busyUntilUs = sentUs;
    }
    let at = sentUs + randomLatencyUs(this.random, faults);
    if (at < link.lastArrivalUs) {
      if (faults.reorder) this.counts.reordered += 1;
      else at = link.lastArrivalUs;
    }
    link.lastArrivalUs = Math.max(link.lastArrivalUs, at);
    link.inFlight += 1;
    scheduler.after(at - scheduler.nowUs, () => {
      link.inFlight -= 1;
      // Like a broken connection, a cut also drops the frames in flight.
      if (link.cut) {
        this.counts.cut += 1;
        return;
      }
      this.counts.delivered += 1;
      for (const tap of this.taps) tap(to, frame);
      this.deliver(from, to, frame);
    });
  }

  /** Cuts or restores one direction. */
  cut(from: number, to: number, cut: boolean): void {
    const link = this.links[from]?.[to];
    if (link !== undefined) link.cut = cut;
  }

  isCut(from: number, to: number): boolean {
    return this.links[from]?.[to]?.cut ?? false;
  }

  /** Whether a frame in this direction would be dropped or held. */
  isBlocked(from: number, to: number): boolean {
    return this.isCut(from, to) || this.links[from]?.[to]?.clogged === true;
  }

  /** Holds back the frames of one direction. Unclogging sends them all at once. */
  clog(from: number, to: number, clogged: boolean): void {
    const link = this.links[from]?.[to];
    if (link === undefined) return;
    link.clogged = clogged;
    if (clogged) return;
    for (const frame of link.held.splice(0)) this.launch(from, to, link, frame);
  }

  /** Cuts every link between different sides, and restores all other links. */
  partition(sideOf: (node: number) => number): void {
    this.links.forEach((row, from) => {
      row.forEach((link, to) => {
        link.cut = sideOf(from) !== sideOf(to);
      });
    });
  }

  /** Restores every cut or clogged link. */
  heal(): void {
    this.links.forEach((row, from) => {
      row.forEach((link, to) => {
        link.cut = false;
        if (link.clogged) this.clog(from, to, false);
      });
    });
  }

  /** Drops the frames that clogged links hold for or from a node that went down. */
  reset(node: number): void {
    this.links.forEach((row, from) => {
      row.forEach((link, to) => {
        if (from === node || to === node) link.held.length = 0;
      });
    });
  }
}
