import type { HashAtOp, StatusRow } from './client-message.ts';

type Row = Pick<StatusRow, 'replica' | 'status' | 'stateHash' | 'stateHashOp' | 'recentHashes'>;

/** How one replica's state compares with the others'. `op` and `hash` name the state that was compared. */
export type StateComparison = { readonly replica: number } & (
  | ({ readonly result: 'agrees' | 'differs' } & HashAtOp)
  | { readonly result: 'quarantined' | 'not-compared' }
);

export interface StateAgreement {
  /** `differ`: two replicas have different hashes at one op, or one is quarantined. `unknown`: no two share an op. */
  readonly verdict: 'agree' | 'differ' | 'unknown';
  readonly replicas: readonly StateComparison[];
}

interface Known {
  readonly replica: number;
  /** The replica's state hashes, by op. */
  readonly hashes: ReadonlyMap<number, string>;
}

function knownOf({ replica, status, stateHash, stateHashOp, recentHashes = [] }: Row): Known {
  const hashes = new Map(recentHashes.map(({ op, hash }) => [op, hash]));
  // Skip a hash that cannot be compared: a replica that is loading a checkpoint reports op 0, and a limited token gets
  // an empty hash.
  if (stateHash !== '' && (stateHashOp > 0 || status === 'normal')) hashes.set(stateHashOp, stateHash);
  return { replica, hashes };
}

/**
 * Returns the newest op for which both replicas have a hash, if those hashes differ, and otherwise an empty list. Older
 * ops are ignored, because a later write can overwrite the row that differed.
 */
function differingOp(a: Known, b: Known): number[] {
  const op = Math.max(...[...a.hashes.keys()].filter((each) => b.hashes.has(each)));
  return a.hashes.get(op) === b.hashes.get(op) ? [] : [op];
}

/** The newest state that the most replicas share, if any two share one. */
function commonState(known: readonly Known[]): HashAtOp | undefined {
  const holders = ({ op, hash }: HashAtOp): number => known.filter(({ hashes }) => hashes.get(op) === hash).length;
  const states = known.flatMap(({ hashes }) => [...hashes].map(([op, hash]) => ({ op, hash })));
  return states.filter((state) => holders(state) > 1).sort((a, b) => holders(b) - holders(a) || b.op - a.op)[0];
}

/**
 * Compares the replicas that have a hash at `op`. A replica agrees if more than half of them have its hash, and
 * otherwise differs.
 */
function compareAt(op: number, known: readonly Known[]): StateComparison[] {
  const all = known.flatMap(({ hashes }) => hashes.get(op) ?? []);
  return known.flatMap(({ replica, hashes }) => {
    const hash = hashes.get(op);
    if (hash === undefined) return [];
    const isMajority = all.filter((other) => other === hash).length * 2 > all.length;
    return [{ replica, result: isMajority ? 'agrees' : 'differs', op, hash }];
  });
}

function compare(known: readonly Known[]): readonly StateComparison[] {
  const differing = known.flatMap((a) => known.flatMap((b) => differingOp(a, b)));
  if (differing.length > 0) return compareAt(Math.max(...differing), known);
  const state = commonState(known);
  if (state === undefined) return [];
  const holders = known.filter(({ hashes }) => hashes.get(state.op) === state.hash);
  return holders.map(({ replica }) => ({ replica, result: 'agrees', ...state }));
}

/** Compares the states of the replicas that answered. Hashes of different ops are never compared. */
export function stateAgreement(rows: readonly Row[]): StateAgreement {
  const compared = compare(rows.filter(({ status }) => status !== 'quarantined').map(knownOf));
  const replicas = rows.map(
    ({ replica, status }): StateComparison =>
      compared.find((each) => each.replica === replica) ?? {
        replica,
        result: status === 'quarantined' ? 'quarantined' : 'not-compared',
      },
  );
  const differs = replicas.some(({ result }) => result === 'differs' || result === 'quarantined');
  return { verdict: differs ? 'differ' : compared.length > 0 ? 'agree' : 'unknown', replicas };
}

const named = (replicas: readonly { readonly replica: number }[]): string =>
  `${replicas.length === 1 ? 'replica' : 'replicas'} ${replicas.map(({ replica }) => replica).join(', ')}`;

/** States the result in a sentence or two. */
export function describeAgreement({ replicas }: StateAgreement): string {
  const compared = replicas.filter((each) => 'hash' in each);
  const byHash = [...new Set(compared.map(({ hash }) => hash))].map(
    (hash) => `${hash.slice(0, 8)} on ${named(compared.filter((each) => each.hash === hash))}`,
  );
  const quarantined = replicas.filter(({ result }) => result === 'quarantined');
  const others = replicas.filter(({ result }) => result === 'not-compared');
  const sentences = quarantined.length === 0 ? [] : [`States may differ: ${named(quarantined)} in quarantine.`];
  const [first] = compared;
  if (first !== undefined) {
    const isEqual = byHash.length === 1;
    const subject = isEqual && quarantined.length > 0 ? 'The other states' : 'States';
    sentences.push(`${subject} ${isEqual ? 'agree' : 'differ'} at op ${first.op}: hash ${byHash.join('; ')}.`);
    if (others.length > 0) sentences.push(`No hash of that op from ${named(others)}.`);
  }
  return sentences.join(' ') || 'States were not compared: no two replicas reported a hash of the same op.';
}
