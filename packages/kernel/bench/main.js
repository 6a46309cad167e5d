import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const help = `pnpm bench:kernel [--rows N,N,...] [--json]

What the kernel does in a second, on tables of 10,000 and 1,000,000 rows with random 64-bit keys: validated commands in
batches of 512, effects, change log and state hash on, each previous state kept alive until the next.

  --rows N,N,...  other sizes; 5000000 needs several gigabytes of memory and takes its time
  --json          the same figures, and those of the bare maps: [{ name, rows, opsPerSecond, baselineOpsPerSecond, ratio, … }]

Rates are per second of processor time, of all threads: what else runs on the machine changes them less than those by the
clock, which stand beside them. The ratio is to a bare mutable B+tree that does the same key writes in the same run.
Bytes a row are those on the heap and in buffers, with the change log (which has a bound, and so counts for more on a small table).
`;

const { values } = parseArgs({
  options: { rows: { type: 'string', default: '10000,1000000' }, json: { type: 'boolean' }, help: { type: 'boolean' } },
});

/** What the bare maps do in place of a command. */
const sameKeyWrites = {
  insert: 'insert',
  update: 'update',
  delete: 'delete',
  'insert with id, window full': 'insert',
  'update with id, window full': 'update',
  'insert from the wire': 'insert',
  'update from the wire': 'update',
  'insert, validated before': 'insert',
  'point query': 'get',
};

function measure(rows) {
  const heapMiB = 2_048 + Math.ceil(rows / 500);
  const child = spawnSync(
    process.execPath,
    ['--expose-gc', `--max-old-space-size=${heapMiB}`, fileURLToPath(new URL('run.js', import.meta.url)), String(rows)],
    { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] },
  );
  if (child.status !== 0) throw new Error(`the run with ${rows} rows ended with ${child.status ?? child.signal}`);
  const { figures, ...rest } = JSON.parse(child.stdout);
  const rate = (name) => figures.find((figure) => figure.name === name)?.perCpuSecond;
  const withRatios = figures.map((figure) => {
    const bare = rate(`tree ${sameKeyWrites[figure.name]}`);
    return bare === undefined
      ? figure
      : { ...figure, bare, ofBareTree: Number((figure.perCpuSecond / bare).toFixed(3)) };
  });
  return { ...rest, figures: withRatios };
}

/** As scripts read it: one record a figure, in seconds of processor time. */
const records = ({ rows, bytesPerRow, longestPauseMs, figures }) =>
  figures.map(({ name, perCpuSecond, perSecond, bare = null, ofBareTree = null }) => ({
    name,
    rows,
    opsPerSecond: perCpuSecond,
    baselineOpsPerSecond: bare,
    ratio: ofBareTree,
    opsPerSecondByTheClock: perSecond,
    bytesPerRow,
    longestPauseMs,
  }));

function print({ rows, bytesPerRow, countedPerRow, longestPauseMs, figures }) {
  console.log(
    `${rows} rows: ${bytesPerRow} bytes a row allocated, ${countedPerRow} counted; longest GC pause ${longestPauseMs} ms`,
  );
  console.log(`${' '.repeat(30)}  a CPU second   by the clock   of the bare B+tree`);
  for (const { name, perCpuSecond, perSecond, ofBareTree } of figures) {
    if (/^(tree|map) /.test(name)) continue;
    const ratio = ofBareTree === undefined ? '' : ofBareTree.toFixed(2);
    console.log(
      `${name.padEnd(30)}${String(perCpuSecond).padStart(14)}${String(perSecond).padStart(15)}${ratio.padStart(21)}`,
    );
  }
  console.log('');
}

if (values.help) process.stdout.write(help);
else {
  const sizes = values.rows.split(',').map(Number);
  if (!sizes.every((rows) => Number.isSafeInteger(rows) && rows >= 100))
    throw new Error('--rows takes numbers from 100');
  const results = [];
  for (const rows of sizes) {
    const result = measure(rows);
    results.push(result);
    if (!values.json) print(result);
  }
  if (values.json) console.log(JSON.stringify(results.flatMap(records)));
}
