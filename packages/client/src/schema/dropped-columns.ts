import { type ExportedSchema, ofModule, parseRenameNote } from './former-names.ts';
import type { Entry } from './migration-log.ts';
import { nameAfter, type Step } from './migration-steps.ts';

// If a later column reuses the name of a dropped one, older code would mistake it for the column that it knows. A
// module's drop step therefore records the dropped names as JSON in the `progress` of its migration log entry, which a
// rollback checks.

export const dropNote = (step: Step, version: number | undefined): string | null =>
  step.drop !== undefined && ofModule in step ? JSON.stringify({ drop: step.drop, version }) : null;

/** Parses the note that lists dropped columns. Returns undefined if the text is not such a note. */
export function parseDropNote(text: string | null): { readonly drop: string[]; readonly version: number } | undefined {
  try {
    const { drop, version } = JSON.parse(String(text));
    return Array.isArray(drop) ? { drop, version: typeof version === 'number' ? version : 0 } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns those of a module's `columns` that the migration steps of a newer module have dropped.
 * @param newerSteps The names of a later release's steps. They count as newer even if that release has the same
 * migration version as `module`.
 */
export function droppedSince(
  log: readonly Entry[],
  module: ExportedSchema,
  table: string,
  columns: readonly string[],
  newerSteps: readonly string[],
): string[] {
  const later = log
    .filter((entry) => entry.table === table && entry.state === 'done' && !module.steps.includes(entry.name))
    .sort((a, b) => a.$version - b.$version)
    .flatMap(({ name, progress }): Step[] => {
      const note = parseDropNote(progress) ?? parseRenameNote(progress);
      if (note === undefined) return [];
      const versionsAhead = (note.version ?? 0) - (module.version ?? -1);
      if (versionsAhead < (newerSteps.includes(name) ? 0 : 1)) return [];
      if ('drop' in note) return [{ name, table, drop: note.drop }];
      return [{ name, table, rename: note.names }];
    });
  return columns.filter((column) => nameAfter(later, column) === undefined);
}
