import type { DurableSuffixEntry } from '../protocol/durable-state.ts';
import type { DoViewChangeMessage } from '../protocol/message.ts';

/** A start_view_change of another replica. */
export interface Vote {
  readonly view: number;
  readonly receivedUs: number;
}

export interface ViewChangeState {
  /** Of a settled log, as it was installed; of an unsettled one, frozen when the log view was left (pitfall 52). */
  suffix: readonly DurableSuffixEntry[];
  /** This replica wants to leave `view`. */
  voted: boolean;
  votes: Map<number, Vote>;
  /** Latest do_view_change of this view per replica, own included (pitfall 11). */
  dvcs: Map<number, DoViewChangeMessage>;
  /**
   * collecting: waits for do_view_changes, or for start_view. installing: the superblock write of a new log view
   * is in flight, no slot may change. fetching: new primary, bodies missing. Meaningful in status view-change.
   */
  phase: 'collecting' | 'installing' | 'fetching';
  attempts: number;
  /** What the view-change timer was last set to. */
  delayMs: number;
  /** Something arrived since the view-change timer was set. */
  progressed: boolean;
  /** The view whose primary is being asked for start_view. */
  askingView: number | null;
  askingAttempts: number;
}

export const createViewChangeState = (suffix: readonly DurableSuffixEntry[]): ViewChangeState => ({
  suffix,
  voted: false,
  votes: new Map(),
  dvcs: new Map(),
  phase: 'collecting',
  attempts: 0,
  delayMs: 0,
  progressed: false,
  askingView: null,
  askingAttempts: 0,
});

export const cloneViewChangeState = (viewChange: ViewChangeState): ViewChangeState => ({
  ...viewChange,
  votes: new Map(viewChange.votes),
  dvcs: new Map(viewChange.dvcs),
});
