import { UsageFailure } from '@kimberlite/tooling';
import { type AlwaysProperty, checkWorld, type KnownWorld, knownWorlds, type World, worldBounds } from '../index.ts';

export type Bound = keyof typeof worldBounds;

export interface ExploreOptions extends Partial<Record<Bound, number>> {
  readonly world?: readonly string[];
  readonly all?: boolean;
  readonly resends?: boolean;
  readonly promptLog?: boolean;
  readonly promptSuperblock?: boolean;
  readonly statesMax?: number;
  readonly minutes?: number;
  readonly converge?: boolean;
  readonly walks?: number;
  readonly seed?: number;
  readonly depth?: number;
  readonly ignore?: readonly AlwaysProperty[];
}

export const flagOf = (bound: Bound): string => `--${bound.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** The worlds that the options select by name or by bounds. The default is the quick worlds. */
export function worldsOf(flags: ExploreOptions): readonly KnownWorld[] {
  const own = ownWorld(flags);
  if (own !== null) return [{ world: own, expects: [], quick: false }];
  if (flags.world === undefined) return knownWorlds.filter(({ quick }) => quick || flags.all === true);
  return flags.world.map((name) => {
    const known = knownWorlds.find(({ world }) => world.name === name);
    if (known !== undefined) return known;
    throw new UsageFailure(
      `Unknown world "${name}". Choose one of: ${knownWorlds.map((k) => k.world.name).join(', ')}`,
    );
  });
}

function ownWorld(flags: ExploreOptions): World | null {
  const names = Object.keys(worldBounds) as Bound[];
  const given = names.some((name) => flags[name] !== undefined) || flags.promptLog === true;
  if (!given && flags.promptSuperblock !== true && flags.resends !== true) return null;
  if (flags.world !== undefined)
    throw new UsageFailure('Specify either --world or the bounds of a custom world, not both.');
  const bound = (name: Bound, otherwise: number): number => flags[name] ?? otherwise;
  const crashes = bound('crashes', 0);
  if (bound('rot', 0) > crashes)
    throw new UsageFailure(
      `--rot must not exceed --crashes (${crashes}): a prepare is corrupted only while its replica is down.`,
    );
  return checkWorld({
    name: 'own',
    requests: Math.max(1, bound('requests', 1)),
    retries: bound('retries', 0),
    viewChanges: bound('viewChanges', 1),
    crashes,
    rot: bound('rot', 0),
    heartbeats: bound('heartbeats', 0),
    repairAttempts: bound('repairAttempts', 0),
    slowLog: flags.promptLog !== true,
    slowSuperblock: flags.promptSuperblock !== true,
    resends: flags.resends === true,
  });
}

/** The flags that select this world. */
export function worldFlags(flags: ExploreOptions, world: World): string {
  const ignored = (flags.ignore ?? []).map((name) => `--ignore ${name}`);
  if (world.name !== 'own') return [`--world ${world.name}`, ...ignored].join(' ');
  const bounds = Object.keys(worldBounds).map((name) => `${flagOf(name as Bound)} ${world[name as Bound]}`);
  const switches = [
    [world.resends, '--resends'],
    [!world.slowLog, '--prompt-log'],
    [!world.slowSuperblock, '--prompt-superblock'],
  ] as const;
  const on = switches.flatMap(([isOn, flag]) => (isOn ? [flag] : []));
  return [...bounds, ...on, ...ignored].join(' ');
}
