/**
 * The faults that need packs on disk. Other faults can keep packs from being written, so a run that also has other
 * faults does not fail if these never take effect.
 */
export const segmentFaultKinds = ['slow-reads', 'rot-segment', 'lose-pack', 'crash-in-packs'] as const;

export const isSegmentFault = (kind: FaultKind): boolean => segmentFaultKinds.some((each) => each === kind);

/** Kinds of fault a run may draw. */
export const faultKinds = [
  // Continuous link behaviour.
  'loss',
  'duplication',
  'reordering',
  'replay',
  'slow-network',
  'narrow-network',
  // Memory.
  'flip-state',
  // Temporary link failures.
  'partition',
  'isolate',
  'one-way',
  'bridge',
  'flapping',
  'clog',
  'old-messages',
  // Processes and machines.
  'crash',
  'kill',
  'stop',
  'crash-mid-turn',
  'crash-in-view-change',
  'crash-all',
  'power-cut-while-writing',
  'pause',
  'upgrade',
  // Clocks.
  'skew',
  'drift',
  'clock-jump',
  // Disk faults that leave synced data intact.
  'torn-write',
  'lost-writes',
  'lost-names',
  'failed-sync',
  'failed-write',
  'full-disk',
  'slow-disk',
  // Disk faults that lose or corrupt synced data. `rot` is silent corruption.
  'rot',
  'rot-header',
  'rot-superblock',
  'rot-file-header',
  'rot-checkpoint',
  'bad-sector',
  'read-errors',
  'misdirected-write',
  'lost-write',
  'superblock-astray',
  'lose-head',
  'lose-machine',
  // Clients.
  'client-crash',
  'client-cut',
  'slow-reader',
  'rude-client',
  'flood',
  'session-flood',
  // Membership.
  'change-members',
  ...segmentFaultKinds,
] as const;
export type FaultKind = (typeof faultKinds)[number];

interface Traits {
  /** Lasts for the entire fault phase. */
  readonly ambient?: true;
  /** The smallest cluster in which the fault has an effect. */
  readonly nodesMin?: number;
  /** Scales the probability of being enabled. Expensive faults are drawn less often. */
  readonly weight?: number;
  /** Likely to cause a view change. */
  readonly forcesViewChange?: true;
  /** The fault targets only weak replicas, the minority whose data is expendable, so the group must contain one. */
  readonly needsWeak?: true;
}

const peers: Traits = { nodesMin: 2 };
/**
 * The traits of a fault that may leave a replica's data lost, corrupted or unreadable, and so needs a group that
 * tolerates one failure.
 */
const weak: Traits = { nodesMin: 3, needsWeak: true };
const ambientPeers: Traits = { ambient: true, nodesMin: 2 };

export const faultTraits: Readonly<Record<FaultKind, Traits>> = {
  loss: ambientPeers,
  duplication: ambientPeers,
  reordering: ambientPeers,
  replay: ambientPeers,
  'slow-network': { ambient: true },
  'narrow-network': ambientPeers,
  partition: { ...peers, forcesViewChange: true },
  isolate: { ...peers, forcesViewChange: true },
  'one-way': { ...peers, forcesViewChange: true },
  bridge: { nodesMin: 3, forcesViewChange: true },
  flapping: { ...peers, forcesViewChange: true },
  clog: { ...peers, forcesViewChange: true },
  'old-messages': peers,
  crash: { forcesViewChange: true },
  kill: { forcesViewChange: true },
  stop: { forcesViewChange: true },
  'crash-mid-turn': { forcesViewChange: true },
  'crash-in-view-change': { ...peers, forcesViewChange: true },
  'crash-all': { forcesViewChange: true },
  'power-cut-while-writing': { forcesViewChange: true },
  pause: { forcesViewChange: true },
  upgrade: { forcesViewChange: true },
  skew: { ambient: true },
  drift: { ambient: true },
  'clock-jump': {},
  'torn-write': { forcesViewChange: true },
  'lost-writes': { forcesViewChange: true },
  'lost-names': { forcesViewChange: true },
  'failed-sync': { forcesViewChange: true },
  'failed-write': { forcesViewChange: true },
  'full-disk': { forcesViewChange: true },
  'slow-disk': {},
  rot: peers,
  'rot-header': weak,
  'rot-superblock': {},
  'rot-file-header': {},
  'rot-checkpoint': weak,
  'bad-sector': peers,
  'read-errors': weak,
  'misdirected-write': weak,
  'lost-write': weak,
  'superblock-astray': weak,
  'lose-head': { ...weak, forcesViewChange: true },
  'lose-machine': { ...weak, weight: 0.5 },
  'flip-state': weak,
  'client-crash': {},
  'client-cut': {},
  'slow-reader': {},
  'rude-client': {},
  flood: { ...peers, weight: 0.15 },
  'session-flood': { weight: 0.1 },
  'change-members': { weight: 0.5, forcesViewChange: true },
  'slow-reads': {},
  'rot-segment': {},
  'lose-pack': {},
  'crash-in-packs': {},
};

export const isAmbient = (kind: FaultKind): boolean => faultTraits[kind].ambient === true;

/** Files of a data directory by what they hold. */
export type FileTarget = 'segment' | 'headers' | 'superblock';

/** Matches written and received checkpoints, including unfinished ones. */
export const isCheckpoint = (file: string): boolean => file.endsWith('.ckp');

export const isOfTarget = (file: string, target: FileTarget): boolean => file.startsWith(target);
