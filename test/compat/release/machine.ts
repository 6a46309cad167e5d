import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { MachineClient, MachineSubscription } from '@kimberlite/client/machine';
import type { AnyMachine } from '@kimberlite/machine';
import type { Build } from './build.ts';

// The application's machine in the fixtures and the upgrade test. Its behaviour is part of the fixtures: do not change
// it.

export interface Shop extends AnyMachine {
  readonly queries: { readonly sold: () => Readonly<Record<string, number>> };
}

/** Version 1 keeps plain data, and version 2 a Map behind a codec. */
const versions = `
const commands = {
  sell: z.object({ item: z.string(), count: z.int() }),
  reserve: z.object({ item: z.string(), afterMs: z.int() }),
  release: z.object({ item: z.string() }),
};
const applyWith = (add) => (state, { type, item, count, afterMs }, { caller }) => {
  if (type === 'reserve') return { state, effects: [setTimer(item, { afterMs }, { type: 'sell', item, count: 1 })] };
  if (type === 'release') return { state, effects: [cancelTimer(item)] };
  if (count < 1) return { error: { code: 'Empty' } };
  const effects = [broadcast('sales', { item, count }), sendMessage(caller?.id ?? 'timer', item)];
  return { state: add(state, item, count), result: count, effects };
};
const v1 = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ sold: {} }),
  commands,
  apply: applyWith(({ sold }, item, count) => ({ sold: { ...sold, [item]: (sold[item] ?? 0) + count } })),
  queries: { sold: ({ sold }) => sold },
});
const v2 = defineMachine({
  name: 'shop',
  version: 2,
  upgrade: { from: v1, migrate: ({ sold }) => new Map(Object.entries(sold)) },
  initial: () => new Map(),
  commands,
  apply: applyWith((sold, item, count) => new Map(sold).set(item, (sold.get(item) ?? 0) + count)),
  codec: {
    encode: (sold) => new TextEncoder().encode(JSON.stringify([...sold].sort())),
    decode: (bytes) => new Map(JSON.parse(new TextDecoder().decode(bytes))),
  },
  queries: { sold: (sold) => Object.fromEntries(sold) },
});`;

/** Writes the module to `path`. It imports `kimberlite/machine` from `build`. */
export function writeShop(path: string, build: Build, version: 1 | 2): string {
  const entry = pathToFileURL(join(build.root, 'packages/machine/dist/index.js')).href;
  const imports = `import { broadcast, cancelTimer, defineMachine, sendMessage, setTimer, z } from '${entry}';`;
  writeFileSync(path, `${imports}${versions}\nexport default v${version};\n`);
  return path;
}

export const connectShop = (build: Build, endpoints: readonly string[]): Promise<MachineClient<Shop>> =>
  build
    .load('client/machine/index')
    .connectMachine<Shop>({ machine: 'shop', endpoints, timeoutMs: 120_000, connectTimeoutMs: 120_000 });

/** Accepted, failed and invalid calls, a cancelled timer, and one that stays pending for a century. */
export async function runShopWorkload(shop: MachineClient<Shop>): Promise<void> {
  await shop.call('sell', { item: 'tea ☕', count: 2 });
  await shop.call('sell', { item: 'jam', count: 0 });
  await shop.call('sell', { item: 7 }).catch(() => undefined);
  await shop.call('reserve', { item: 'oak', afterMs: 3e12 });
  await shop.call('reserve', { item: 'jam', afterMs: 3e12 });
  await shop.call('release', { item: 'jam' });
  await shop.call('sell', { item: 'jam', count: 3 });
}

export async function take<M>(subscription: MachineSubscription<M>, count: number): Promise<string[]> {
  const lines: string[] = [];
  for await (const each of subscription) if (lines.push(JSON.stringify(each)) === count) break;
  return lines;
}
