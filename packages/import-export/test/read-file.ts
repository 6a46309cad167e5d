import { parseRowFlags } from '../../cli/test/parse-row-flags.ts';
import type { Input } from '../src/files/input.ts';
import { openRecords } from '../src/files/open-records.ts';
import { convertRow } from '../src/rows/convert-row.ts';
import { planImport } from '../src/rows/plan-import.ts';

function inputOf(content: string | Uint8Array, chunkBytes: number): Input {
  const bytes = Buffer.from(content);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  return { path: null, size: bytes.length, chunks, share: () => 0, close: async () => undefined };
}

/** Reads a file as `import --create` would. Small chunks put boundaries inside characters and line ends. */
export async function read(
  content: string | Uint8Array,
  typed = '',
  chunkBytes = content.length > 2_000 ? 65_536 : 17,
  versionInForce = 2,
  hasExactAmounts = false,
) {
  // The CLI's own parser, so that a test can pass the very flag that an error suggests.
  const flags = parseRowFlags(`--table t --create ${typed}`);
  const { source } = await openRecords(inputOf(content, chunkBytes), flags, []);
  const plan = await planImport(
    source,
    { tenantId: 1, table: 't', hasTenant: false, schema: null },
    flags,
    async () => ({ hasNewTypes: versionInForce >= 3, hasExactAmounts }),
  );
  const rows = [];
  for await (const records of source.read()) rows.push(...records.map((each) => convertRow(each, plan.columns, flags)));
  return { ...plan, rows, types: Object.fromEntries(plan.columns.map(({ name, reading }) => [name, reading.type])) };
}
