import type { DurableSuffixEntry } from '../protocol/durable-state.ts';
import type { DoViewChangeMessage } from '../protocol/message.ts';

/** A start_view_change of another replica. */
export interface Vote {
  readonly view: number;
  readonly receivedUs: number;
}

export interface ViewChangeState {
  /** The log suffix as installed, or as frozen when the replica left its log view. */
  suffix: readonly DurableSuffixEntry[];
  /** This replica wants to leave `view`. */
  voted: boolean;
  votes: Map<number, Vote>;
  /** Each replica's latest do_view_change for this view, including this replica's. */
  dvcs: Map<number, DoViewChangeMessage>;
  /**
   * Applies in view-change status. `collecting`: waiting for do_view_changes or start_view. `installing`: persisting a
   * new log view, while no slot may change. `fetching`: the new primary is fetching missing prepares.
   */
  phase: 'collecting' | 'installing' | 'fetching';
  /** Views entered since the replica was last normal. */
  attempts: number;
  /** The current view-change timeout. */
  delayMs: number;
  /** The view change has advanced since its timer was set. */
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
