// Runs every part at one commit, in as many pieces as needed. A file records each result.
import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { type Part, UsageError } from './parts.ts';
import type { Total } from './totals.ts';

export interface ReleaseCheck {
  readonly parts: readonly Part[];
  /** The parts of this piece. Those that have passed are left out. */
  readonly selected: readonly Part[];
  /** The file of results. */
  readonly record: string;
  /** Discards the recorded results. */
  readonly restart: boolean;
  /** No part starts after this long. */
  readonly minutes: number;
}

export interface Ports {
  readonly commit: () => string;
  /** Git's list of uncommitted changes, or an empty string. */
  readonly changes: () => string;
  readonly run: (part: Part) => Promise<Total>;
  readonly nowMs: () => number;
  readonly print: (line: string) => void;
}

interface Entry {
  readonly commit: string;
  readonly part: string;
  readonly hasPassed: boolean;
  readonly summary: string;
}

const entryPattern =
  /^([0-9a-f]{40,64}) (\S+) ((passed|FAILED) in \d+ s, with \d+ tests passed, \d+ failed and \d+ skipped)$/;

function readRecord(path: string): Entry[] {
  // Copying the record to another machine may add a byte order mark or change the line ends, which `trim` removes.
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split(/\r\n?|\n/) : [];
  return lines.flatMap((line, index) => {
    if (line.trim() === '') return [];
    const [, commit, part, summary, verdict] = entryPattern.exec(line.trim()) ?? [];
    if (commit === undefined || part === undefined || summary === undefined)
      throw new UsageError(`Line ${index + 1} of ${path} is not a result. Delete that line, and run the check again.`);
    return { commit, part, summary, hasPassed: verdict === 'passed' };
  });
}

function cleanCommit(ports: Ports): string {
  const changes = ports.changes();
  if (changes === '') return ports.commit();
  throw new UsageError(`A result holds for a commit, but these changes are not committed:\n${changes}`);
}

/** Returns the exit code: 0 if every part has passed, 1 if a part's last run failed, and 3 if parts remain. */
export async function releaseCheck(check: ReleaseCheck, ports: Ports): Promise<0 | 1 | 3> {
  const commit = cleanCommit(ports);
  if (check.restart) rmSync(check.record, { force: true });
  const other = readRecord(check.record).find((entry) => entry.commit !== commit);
  if (other !== undefined) {
    throw new UsageError(
      `${check.record} has results of commit ${other.commit}, but this is ${commit}.\n` +
        'Check out that commit to continue, or pass --restart to discard its results.',
    );
  }
  const resultOf = ({ name }: Part): Entry | undefined =>
    readRecord(check.record).findLast(({ part }) => part === name);
  const endMs = ports.nowMs() + check.minutes * 60_000;
  for (const part of check.selected.filter((each) => resultOf(each)?.hasPassed !== true)) {
    const startMs = ports.nowMs();
    if (startMs >= endMs) break;
    const { passed, failed, skipped } = await ports.run(part);
    if (cleanCommit(ports) !== commit)
      throw new UsageError(`The commit changed while ${part.name} ran, so its result is not recorded.`);
    const verdict = `${failed === 0 ? 'passed' : 'FAILED'} in ${Math.round((ports.nowMs() - startMs) / 1000)} s`;
    const counts = `with ${passed} tests passed, ${failed} failed and ${skipped} skipped`;
    // The line break comes first, because a copied record may lack its last one.
    appendFileSync(check.record, `\n${commit} ${part.name} ${verdict}, ${counts}`);
    if (failed > 0) break;
  }
  const results = check.parts.map((part) => ({ name: part.name, entry: resultOf(part) }));
  for (const { name, entry } of results) ports.print(`${name.padEnd(32)} ${entry?.summary ?? 'not run'}`);
  const passed = results.filter(({ entry }) => entry?.hasPassed === true).length;
  ports.print(`${passed} of ${results.length} parts have passed at ${commit}`);
  if (passed === results.length) return 0;
  return results.some(({ entry }) => entry?.hasPassed === false) ? 1 : 3;
}
