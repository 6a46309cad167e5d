import { type Checksum, compareText, concatBytes, encodeUtf8, FixedWriter, toHex } from '@kimberlite/base';
import type { Replica } from './replica.ts';

const compareKeys = (a: unknown, b: unknown): number =>
  typeof a === 'number' && typeof b === 'number' ? a - b : compareText(String(a), String(b));

/** Writes a value deterministically: maps and sets sorted by key, objects by field name. */
function canonical(value: unknown): string {
  if (value === null || value === undefined) return 'n';
  if (typeof value === 'string') return `"${value.length}:${value}`;
  if (typeof value === 'number' || typeof value === 'boolean') return `${String(value)};`;
  if (value instanceof Uint8Array) return `x${toHex(value)};`;
  if (Array.isArray(value)) return `[${value.map(canonical).join('')}]`;
  if (value instanceof Map) {
    const entries = [...value].sort(([a], [b]) => compareKeys(a, b));
    return `{${entries.map(([key, item]) => canonical(key) + canonical(item)).join('')}}`;
  }
  if (value instanceof Set) return `<${[...value].sort(compareKeys).map(canonical).join('')}>`;
  if (typeof value === 'object') {
    const entries = Object.entries(value).sort(([a], [b]) => compareText(a, b));
    return `(${entries.map(([key, item]) => `${key}=${canonical(item)}`).join('')})`;
  }
  return '';
}

/**
 * Encodes everything that determines the replica's behaviour, with the state machine represented by its hash. The
 * result is only for comparison within one release: equal bytes mean equal replicas.
 */
export function encodeReplica<S>(r: Replica<S>): Uint8Array {
  const { machine, hasher, mark, out, state, last, checkpointing, ...rest } = r;
  const { loading, syncing } = r.stateSync;
  const { queries, answering } = r.reading;
  const described = {
    ...rest,
    state: machine.stateHash(state),
    checkpointing: {
      ...checkpointing,
      waiting: checkpointing.waiting?.header.op,
      writing: checkpointing.writing?.header.op,
    },
    segments: {
      ...r.segments,
      port: null,
      states: null,
      encoding: null,
      prefetches: r.segments.prefetches.size,
      prefetched: null,
      adoptable: r.segments.adoptable?.root,
      adopting: r.segments.adopting?.root,
    },
    execution: { ...r.execution, partial: r.execution.partial?.next },
    audit: { ...r.audit, auditor: null },
    recovery: { ...r.recovery, recovered: null },
    stateSync: {
      loading:
        loading === null
          ? null
          : { ref: loading.ref, next: loading.next, decoded: loading.decoded, asked: loading.asked },
      syncing: syncing === null ? null : { ...syncing, content: syncing.content !== null },
    },
    reading: {
      ...r.reading,
      waitingIndex: null,
      answering: [...answering.waiting.values()].map((own) => [...own.values()].map(({ at, ...due }) => [due, at.op])),
      paused: answering.paused.map(({ at, ...due }) => [due, at.op]),
      running: answering.running.all().map(({ due: { at, ...due } }) => [due, at.op]),
      queries: new Map(
        [...queries].map(([key, q]) => [
          key,
          {
            ...q,
            captured: q.captured === null ? null : { op: q.captured.op, hash: machine.stateHash(q.captured.state) },
          },
        ]),
      ),
    },
  };
  const text = encodeUtf8(canonical(described));
  const length = new FixedWriter(4).u32(text.length).bytes;
  return concatBytes([length, text]);
}

/** The hash of `encodeReplica`. */
export const hashReplica = <S>(r: Replica<S>): Checksum => r.hasher(encodeReplica(r));
