import type * as FastCheck from 'fast-check';
import { broadcast, defineMachine, sendMessage, setTimer, z } from 'kimberlite/machine';

export interface Lot {
  readonly name: string;
  readonly isOpen: boolean;
  /** Oldest first. The last one leads. */
  readonly bids: readonly { readonly bidder: string; readonly cents: number }[];
}

interface State {
  readonly lots: readonly Lot[];
}

const lotName = z.string().min(1).max(100);

const findLot = ({ lots }: State, name: string): Lot | undefined => lots.find((lot) => lot.name === name);

const withLot = ({ lots }: State, lot: Lot): State => ({
  lots: lots.map((other) => (other.name === lot.name ? lot : other)),
});

export default defineMachine({
  name: 'auction',
  version: 1,
  initial: (): State => ({ lots: [] }),
  commands: {
    open: z.object({ lot: lotName, seconds: z.number().positive().max(86_400) }),
    bid: z.object({ lot: lotName, cents: z.int().positive() }),
    close: z.object({ lot: lotName }),
  },
  access: { close: 'timer' },

  apply: {
    open(state, { lot: name, seconds }) {
      if (findLot(state, name) !== undefined) return { error: { code: 'LotExists' } };
      const opened: Lot = { name, isOpen: true, bids: [] };
      const timer = setTimer(name, { afterMs: seconds * 1000 }, { type: 'close', lot: name });
      return { state: { lots: [...state.lots, opened] }, effects: [timer, broadcast('lots', summary(opened))] };
    },

    bid(state, command, { caller }) {
      const lot = findLot(state, command.lot);
      if (lot === undefined || !lot.isOpen || caller === null) return { error: { code: 'NotOpen' } };
      const leading = lot.bids.at(-1);
      if (leading !== undefined && command.cents <= leading.cents) {
        return { error: { code: 'TooLow', cents: leading.cents } };
      }
      const next = { ...lot, bids: [...lot.bids, { bidder: caller.id, cents: command.cents }] };
      const outbid = leading === undefined || leading.bidder === caller.id ? [] : [leading.bidder];
      return {
        state: withLot(state, next),
        effects: [
          broadcast('lots', summary(next)),
          ...outbid.map((bidder) => sendMessage(bidder, { outbidOn: lot.name, cents: command.cents })),
        ],
      };
    },

    close(state, { lot: name }) {
      const lot = findLot(state, name);
      if (lot === undefined || !lot.isOpen) return { error: { code: 'NotOpen' } };
      const closed = { ...lot, isOpen: false };
      return { state: withLot(state, closed), effects: [broadcast('lots', summary(closed))] };
    },
  },

  queries: {
    lots: ({ lots }) => lots.map(summary),
    leadingOn: ({ lots }, _input, { caller }) =>
      lots.filter(({ bids }) => bids.at(-1)?.bidder === caller.id).map(summary),
  },
});

/** What every client may see. It leaves out the bidders' ids. */
function summary({ name, isOpen, bids }: Lot) {
  return { name, isOpen, cents: bids.at(-1)?.cents ?? 0 };
}

/** For `kimberlite sim --machine`. */
export const simulation = {
  commands(fc: typeof FastCheck) {
    const lot = fc.constantFrom('vase', 'clock', 'chair', 'lamp', 'rug', 'desk');
    return fc.oneof(
      { weight: 1, arbitrary: fc.record({ type: fc.constant('open'), lot, seconds: fc.integer({ min: 1, max: 8 }) }) },
      { weight: 9, arbitrary: fc.record({ type: fc.constant('bid'), lot, cents: fc.integer({ min: 1, max: 40 }) }) },
    );
  },
  invariants: {
    'every bid beats the one before': ({ lots }: State) =>
      lots.every(({ bids }) => bids.every(({ cents }, i) => cents > (bids[i - 1]?.cents ?? 0))),
    'lot names are unique': ({ lots }: State) => new Set(lots.map(({ name }) => name)).size === lots.length,
  },
};
