import { fail } from '@kimberlite/tooling';
import { z } from 'zod';
import { isBuildId, versionOfBuild } from '../hosts/builds.ts';
import type { DraftDirectory } from './draft.ts';
import { specName } from './spec.ts';

// Decides which build the hosts run. The directory pins it, as a lockfile does, so it changes only when `version` in
// cluster.yaml does, and not with the command that happens to run.

export const pinsName = 'builds.json';

const buildId = z.string().refine(isBuildId);
const pinnedBuild = z.object({
  id: buildId,
  /** The newest protocol version that the build speaks. */
  protocol: z.int().positive(),
});
const pinsSchema = z
  .object({
    current: buildId,
    /** The confirmed build, followed by each build that has been tried since. The cluster can switch between them. */
    builds: z.array(pinnedBuild),
    /**
     * A separate build for the archivers. It is set while the nodes still run a manually installed build, whose
     * archiver may be unable to wait as a standby for another archiver.
     */
    archiver: buildId.optional(),
  })
  .refine(({ current, builds }) => builds.some(({ id }) => id === current));

export type PinnedBuild = z.output<typeof pinnedBuild>;
export type Pins = z.output<typeof pinsSchema>;

export function readPins(directory: DraftDirectory): Pins | undefined {
  if (!directory.has(pinsName)) return undefined;
  const text = directory.read(pinsName);
  try {
    return pinsSchema.parse(JSON.parse(text));
  } catch {
    throw fail('ConfigInvalid', `${directory.file(pinsName)} is damaged.`, 'Put back an intact copy, or delete it.');
  }
}

export function writePins(directory: DraftDirectory, pins: Pins): void {
  const text = `${JSON.stringify(pinsSchema.parse(pins), null, 2)}\n`;
  if (!directory.has(pinsName) || directory.read(pinsName) !== text)
    directory.write({ name: pinsName, text, isSecret: false });
}

export const onlyBuild = (build: PinnedBuild): Pins => ({ current: build.id, builds: [build] });

/**
 * The protocol version to which the nodes are held while an upgrade is unconfirmed. The hold stays during a rollback,
 * or the nodes that still run the newer build could raise the version.
 */
export const heldProtocol = ({ builds }: Pins): number | undefined =>
  builds.length > 1 ? Math.min(...builds.map(({ protocol }) => protocol)) : undefined;

/** The `version` that rolls back an unconfirmed upgrade, if there is one. */
export function wayBack({ current, builds: [confirmed, ...tried] }: Pins): string | undefined {
  if (confirmed === undefined || confirmed.id === current) return undefined;
  const version = versionOfBuild(confirmed.id);
  return tried.some(({ id }) => versionOfBuild(id) === version) ? confirmed.id : version;
}

export const confirmed = ({ current, builds }: Pins): Pins => ({
  current,
  builds: builds.filter(({ id }) => id === current),
});

const numbersOf = (version: string): number[] => version.split(/\D/, 3).map(Number);

export function isOlder(version: string, other: string): boolean {
  const differences = numbersOf(version).map((number, i) => number - (numbersOf(other)[i] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

export interface Choice {
  /** The builds that the cluster's directory pins now. Undefined for a cluster that has never run. */
  readonly pins: Pins | undefined;
  /** From cluster.yaml: a version, or a build's id. */
  readonly version: string | undefined;
  /** The build of this command. */
  readonly own: PinnedBuild;
  /** The protocol version that the cluster uses now, or 0 if no node answers. */
  readonly protocolInForce: number;
}

/** Returns the pins that select a build of `version`. Throws if the cluster cannot run that version. */
export function chooseBuild({ pins, version, own, protocolInForce }: Choice): Pins {
  const isMeant = (id: string): boolean => version === undefined || version === id || version === versionOfBuild(id);
  const notAtHand = (instead: string): Error =>
    fail(
      'WrongVersion',
      `${specName} asks for version ${version}, but this command is Kimberlite ${own.id}, and installs only itself.`,
      `Run it from Kimberlite ${version}, or set \`version: ${versionOfBuild(instead)}\`.`,
    );
  if (pins === undefined) {
    if (isMeant(own.id)) return onlyBuild(own);
    throw notAtHand(own.id);
  }
  if (version === undefined || isMeant(pins.current)) return pins;

  const tooLate = (reason: string): Error =>
    fail(
      'CannotRollBack',
      `The cluster cannot go back to ${version}: ${reason}.`,
      `Set \`version: ${versionOfBuild(pins.current)}\` in ${specName}. Only a restore of an earlier backup can go back.`,
    );
  const kept = pins.builds.find(({ id }) => isMeant(id));
  const isRollback = isOlder(version, pins.current);
  // Except in a rollback, prefer this command's build to a pinned build of the same version. It may correct a build
  // that was rolled back.
  const next = !isRollback && isMeant(own.id) ? own : kept;
  if (next === undefined) {
    const oldest = versionOfBuild(pins.builds[0]?.id ?? pins.current);
    throw isRollback ? tooLate(`its confirmed version is ${oldest}`) : notAtHand(pins.current);
  }
  if (next.protocol < protocolInForce) throw tooLate(`protocol version ${protocolInForce} is in force`);
  const builds = pins.builds.some(({ id }) => id === next.id) ? pins.builds : [...pins.builds, next];
  const archiver = pins.archiver !== undefined && next === own ? own.id : pins.archiver;
  return { current: next.id, builds, archiver };
}
