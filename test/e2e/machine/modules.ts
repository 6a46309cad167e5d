import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from '../../support/files.ts';

export const machineEntry = pathToFileURL(join(repository, 'packages/machine/dist/index.js')).href;

const counter = (name: string): string => `
import { randomUUID } from 'node:crypto';
import { broadcast, defineMachine, sendMessage, setTimer, z } from '${machineEntry}';
const { now } = Date;
const mistakes = {
  mutate: (state) => { state.count = -1; },
  'Date.now()': () => now(),
  'new Date()': () => new Date(),
  'Math.random()': () => Math.random(),
  'performance.now()': () => performance.now(),
  'crypto.randomUUID()': () => randomUUID(),
};
const v1 = defineMachine({
  name: '${name}',
  version: 1,
  initial: () => ({ count: 0 }),
  commands: { add: z.object({ by: z.int() }), later: z.object({ afterMs: z.int() }), make: z.object({ mistake: z.string() }) },
  apply(state, command, { caller, timestamp }) {
    if (command.type === 'make') return { state, result: mistakes[command.mistake](state) };
    if (command.type === 'later') return { state, effects: [setTimer('t', command, { type: 'add', by: 100 })] };
    const count = state.count + command.by;
    const effects = [broadcast('counts', count), sendMessage(caller?.id ?? 'nobody', new Date(timestamp / 1000))];
    return { state: { count }, result: caller?.id, effects };
  },
  queries: { state: (state) => state },
});`;

/** Keeps empty objects, which take far more heap than their size as JSON. */
const hoard = `
import { defineMachine, z } from '${machineEntry}';
export default defineMachine({
  name: 'counter',
  version: 1,
  initial: () => [],
  commands: { keep: z.object({ count: z.int() }), clear: z.object({}) },
  apply: (state, { type, count }) => ({ state: type === 'clear' ? [] : [...state, Array.from({ length: count }, () => ({}))] }),
  queries: { state: (state) => ({ count: state.length }) },
});`;

/** Writes the modules of two versions of a counter, of a machine with another name, and of one that fills the heap. */
export function writeModules(directory: string): Readonly<Record<'v1' | 'v2' | 'other' | 'hoard', string>> {
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const upgrade = 'upgrade: { from: v1, migrate: ({ count }) => ({ count: count * 1000 }) }';
  return {
    v1: write('v1.mjs', `${counter('counter')}\nexport default v1;`),
    v2: write('v2.mjs', `${counter('counter')}\nexport default defineMachine({ ...v1, version: 2, ${upgrade} });`),
    hoard: write('hoard.mjs', hoard),
    other: write('other.mjs', `${counter('other')}\nexport default v1;`),
  };
}
