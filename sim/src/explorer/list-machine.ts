import { concatBytes, err, ok, type Result, toHex } from '@kimberlite/base';
import type { StateMachine } from '@kimberlite/vsr';

/** Every applied request, oldest first. It is cheap to copy and shows a request that was applied twice. */
export interface ListState {
  readonly applied: readonly string[];
  /**
   * Each request's op, timestamp and body as text, which stands in for the state's hash. It differs for equal lists
   * that were applied at different ops or times.
   */
  readonly digest: string;
}

const initial: ListState = { applied: [], digest: '' };

const codesOf = (text: string): Uint8Array => Uint8Array.from(text, (unit) => unit.charCodeAt(0));

function decode(pieces: readonly Uint8Array[]): Result<ListState, string> {
  let text = '';
  for (const code of concatBytes(pieces)) text += String.fromCharCode(code);
  const [digest, end, ...more] = text.split('\n');
  if (digest === undefined || end !== '' || more.length > 0) return err('a list is one line');
  const applied: string[] = [];
  for (const entry of digest.split(',').slice(0, -1)) {
    const [, body] = entry.split('=');
    if (body === undefined) return err(`"${entry}" is not a list entry`);
    applied.push(body);
  }
  return ok({ applied, digest });
}

export const listMachine: StateMachine<ListState> = {
  initial: () => initial,
  apply: (state, { op, timestamp, body }) => {
    const applied = [...state.applied, toHex(body)];
    return {
      state: { applied, digest: `${state.digest}${op}@${timestamp}=${toHex(body)},` },
      reply: Uint8Array.of(applied.length),
      effects: [],
    };
  },
  query: (state) => Uint8Array.of(state.applied.length),
  position: (state) => state.applied.length,
  stateHash: (state) => state.digest,
  // Encode only the digest, which contains every request's body. The final newline lets the decoder detect a truncated
  // encoding.
  encode: ({ digest }) => [codesOf(`${digest}\n`)],
  decoder: () => {
    const pieces: Uint8Array[] = [];
    return {
      push: (bytes) => {
        pieces.push(bytes.slice());
        return ok(undefined);
      },
      finish: () => decode(pieces),
    };
  },
};
