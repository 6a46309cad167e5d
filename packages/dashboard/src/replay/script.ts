import { crc32, sha256Hasher } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import { type InspectOptions, type LogReader, openLogReader } from '@kimberlite/log';
import { decodeDurableState } from '@kimberlite/vsr';
import { compareHash, type Said } from './compare-hash.ts';
import { fileListDisk } from './file-list-disk.ts';
import { committedAtLeast, endOfLog, replayLog } from '@kimberlite/replay';

// The script of the replay page: the node's own log reader, replica and kernel over chosen files. Everything shown is
// set as text.

const byId = (id: string): HTMLElement => {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`the page has no #${id}`);
  return found;
};

function say(...[kind, text]: Said): void {
  const verdict = byId('verdict');
  verdict.className = kind;
  verdict.textContent = text;
}

function show(facts: readonly (readonly [name: string, value: string])[]): void {
  const rows = facts.map(([name, value]) => {
    const row = document.createElement('tr');
    const head = document.createElement('th');
    head.scope = 'row';
    head.textContent = name;
    const cell = document.createElement('td');
    cell.textContent = value;
    row.append(head, cell);
    return row;
  });
  byId('facts').replaceChildren(...rows);
}

const opened = (inspect: InspectOptions): Promise<LogReader> =>
  new Promise((resolve, reject) =>
    openLogReader(inspect, (result) => (result.ok ? resolve(result.value) : reject(new Error(result.error.message)))),
  );

function drawProgress(done: number, of: number): void {
  const progress = byId('progress') as HTMLProgressElement;
  progress.hidden = done >= of;
  progress.max = Math.max(1, of);
  progress.value = done;
}

/** The result of the last successful replay. */
let replayedTo: { readonly stateHash: string; readonly op: number } | null = null;

/** Runs again whenever the hash to compare with changes. */
function compare(): void {
  if (replayedTo !== null) say(...compareHash((byId('expected') as HTMLInputElement).value, replayedTo));
}

/** Replays the whole directory and shows the result. */
async function replay(files: Iterable<File>): Promise<void> {
  const inspect = { disk: fileListDisk(files), hasher: sha256Hasher, crc32 };
  say('wait', 'Reading the log…');
  const reader = await opened(inspect);
  const durable = decodeDurableState(reader.superblock.payload);
  if (!durable.ok) throw new Error(`the superblock cannot be decoded: ${durable.error}`);
  const to = endOfLog(durable.value, reader.headers);
  const onProgress = (op: number): void => drawProgress(op, to);
  const replayed = await replayLog({ inspect, reader, durable: durable.value, to, onProgress });
  drawProgress(1, 1);
  const { op, position, stateHash, stopped, checkpoints } = replayed;
  const { cluster, replica } = reader.superblock;
  const omitted = reader.cutOff.map((record) => record.op).join(', ');
  show([
    ['Cluster', cluster],
    ['Replica', String(replica)],
    ['State hash', stateHash],
    ['At op', String(op)],
    ['Position', String(position)],
    ['Written', new Date(replayed.replay.timestamp() / 1000).toISOString()],
    ...(omitted === '' ? [] : [['Ops omitted after a torn write', omitted] as const]),
  ]);
  const [gap] = reader.damagedGaps;
  if (gap !== undefined) return say('bad', `The prepare before op ${gap.nextOp} is damaged and has no header record.`);
  const isDamaged = stopped !== null && stopped.op <= committedAtLeast(durable.value, to);
  const problem = isDamaged ? stopped : checkpoints[0];
  if (problem !== undefined) return say('bad', `Op ${problem.op}: ${problem.message}.`);
  replayedTo = { stateHash, op };
  compare();
}

byId('expected').addEventListener('input', compare);
byId('directory').addEventListener('change', (event) => {
  const chooser = event.target as HTMLInputElement;
  const { files } = chooser;
  if (files === null || files.length === 0) return;
  replayedTo = null;
  show([]);
  // One replay at a time, or the verdict on one directory could be mistaken for another's.
  chooser.disabled = true;
  replay(files)
    .catch((error: unknown) => say('bad', errorMessage(error)))
    .finally(() => {
      chooser.disabled = false;
    });
});
