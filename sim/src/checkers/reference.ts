import { createKernelStateMachine } from '@kimberlite/adapter';
import { bytesEqual } from '@kimberlite/base';
import { type KernelState, query, type Row, toJson } from '@kimberlite/kernel';
import type { DocumentRead } from '../workloads/documents.ts';
import type { Checker, Fail, World } from './checker.ts';
import { type Ledger, replyOf, sameState } from './ledger.ts';

/** Gives an equal state that can be read without touching the replica's cache or disk. */
export type Readable = (state: KernelState) => KernelState;

const textOf = (rows: readonly Row[]): string => JSON.stringify(rows.map(toJson));

/**
 * Executes the ledger on a state that is never stored, and so has no cache. Replies and states must equal the
 * replicas'. This finds a fault that all replicas share, and covers a single node.
 */
export class Reference {
  readonly checker: Checker;
  private readonly archive: World['archive'];
  private readonly ledger: Ledger;
  private readonly fail: Fail;
  private readonly machine = createKernelStateMachine();
  private state = this.machine.initial();
  private readonly byPosition = new Map<number, KernelState>();
  private executed = 0;

  constructor({ archive }: World, ledger: Ledger, fail: Fail) {
    this.archive = archive;
    this.ledger = ledger;
    this.fail = fail;
    this.checker = {
      name: 'cache',
      executed: ({ applied }) => void this.readable(applied.state),
    };
  }

  readonly readable: Readable = (state) => (this.archive.isEmpty ? state : (this.at(state.position) ?? state));

  /** Undefined if no request has ended at this position. */
  at(position: number): KernelState | undefined {
    while (this.state.position < position) {
      const entry = this.ledger.entries[this.executed];
      if (entry === undefined) break;
      const { replica, request } = entry;
      const applied = this.machine.apply(this.state, request);
      this.executed += 1;
      this.state = applied.state;
      this.byPosition.set(applied.state.position, applied.state);
      if (sameState(applied.state, entry) && bytesEqual(replyOf({ replica, request, applied }), entry.reply)) continue;
      this.fail('cache', `op ${request.op} has another result on replica ${replica} than on a state without a cache`);
    }
    return this.byPosition.get(position);
  }
}

/** Answers about the documents equal those of the reference state at their position. */
export function documentReads(reference: Pick<Reference, 'at'>, fail: Fail): Checker {
  const documentsRead = ({ query: asked, answer: { position, rows } }: DocumentRead): void => {
    // For a query with `at`, compute the expected rows from the reference state at that position. The check then does
    // not rely on the kernel's row history, which it is testing.
    const { at, ...present } = asked;
    const state = reference.at(at !== undefined && 'position' in at ? at.position : position);
    const expected = state && query(state, present);
    if (expected?.ok === true && textOf(expected.value.rows) === textOf(rows)) return;
    if (at !== undefined && state === undefined) return;
    fail(
      'cache',
      `the answer at position ${position} differs from that of a state without a cache: ${JSON.stringify(asked)}`,
    );
  };
  return { name: 'cache', documentsRead };
}
