import { type Checksum, concatBytes, decodeLinks, encodeLinks, err, ok, type SegmentSource } from '@kimberlite/base';
import type { SegmentedStates, SegmentOptions, StateMachine } from '../src/index.ts';
import { bytesOf, textOf } from './byte-machine.ts';

/** A value is in memory until its checkpoint is adopted, and is then read from its segment each time. */
interface Cell {
  place: string | { readonly name: Checksum; readonly source: SegmentSource };
}

export interface PagedState {
  readonly position: number;
  readonly cells: ReadonlyMap<string, Cell>;
}

const noLinks = encodeLinks({ branches: [], leaves: [] });
export const leafOf = (text: string): Uint8Array => concatBytes([noLinks, bytesOf(text)]);

/** The assignment that last set the key, or an empty text. */
export function lookUp({ cells }: PagedState, key: string): string {
  const place = cells.get(key)?.place ?? '';
  return typeof place === 'string' ? place : textOf(place.source.read(place.name).subarray(noLinks.length));
}

function segmented({ source, hasher }: SegmentOptions): SegmentedStates<PagedState> {
  return {
    *store({ position, cells }) {
      const names = new Map<Cell, Checksum>();
      for (const cell of cells.values()) {
        const { place } = cell;
        const name = typeof place === 'string' ? hasher(leafOf(place)) : place.name;
        if (typeof place === 'string') yield { name, bytes: leafOf(place) };
        names.set(cell, name);
      }
      const links = encodeLinks({ branches: [], leaves: [...names.values()] });
      const bytes = concatBytes([links, bytesOf([position, ...cells.keys()].join(' '))]);
      yield { name: hasher(bytes), bytes };
      return {
        root: hasher(bytes),
        *adopt() {
          for (const [cell, name] of names) yield void (cell.place = { name, source });
        },
      };
    },
    *open(root) {
      const bytes = source.read(root);
      const links = decodeLinks(bytes);
      if (links === null) return err('the root is truncated');
      yield;
      const [position, ...keys] = textOf(bytes.subarray(links.payloadAt)).split(' ');
      const cells = new Map(links.leaves.map((name, i) => [keys[i], { place: { name, source } }]));
      return ok({ position: Number(position), cells });
    },
    readAhead: (state, body) => {
      const place = state.cells.get(textOf(body).split('=')[0])?.place;
      if (typeof place === 'object') source.readAhead?.(place.name);
    },
    trim: () => {},
    status: () => ({ cachedBytes: 0, changedBytes: 0, misses: 0 }),
  };
}

/**
 * `key=value` assigns, and replies with the previous assignment. `checkpoint` and `erase` request those actions, and
 * `bulk` counts as 32 MiB of changes. A query is a key.
 */
export const pagedMachine: StateMachine<PagedState> = {
  initial: () => ({ position: 0, cells: new Map() }),
  apply: (state, request) => {
    const body = textOf(request.body);
    const [key, value] = body.split('=');
    const cells = value === undefined ? state.cells : new Map(state.cells).set(key, { place: body });
    return {
      state: { position: state.position + 1, cells },
      reply: bytesOf(lookUp(state, key)),
      effects: [body],
      ...(body === 'checkpoint' && { checkpoint: true }),
      ...(body === 'erase' && { deleted: true, compact: true }),
      ...(body === 'bulk' && { changedBytes: 33_554_432 }),
    };
  },
  query: (state, body) => bytesOf(lookUp(state, textOf(body))),
  position: (state) => state.position,
  stateHash: (state) => String(state.position),
  encode: (state) => [bytesOf([...state.cells.keys()].map((key) => lookUp(state, key)).join(' '))],
  decoder: () => ({ push: () => ok(undefined), finish: () => err('this state machine loads only segments') }),
  segmented,
};
