import { escapeControls } from '@kimberlite/base';
import { fail } from '@kimberlite/tooling';
import { type Context, printJson } from '../context.ts';
import { requireDirectory } from '../offline/directory.ts';
import { line } from '../terminal.ts';
import { describeGap, describeRange, durationText, gapRows, openArchive, rangeRows, timeText } from './archive.ts';
import { isArchive } from './catalog.ts';

/** Prints what an archive's catalog lists, without checking its files. */
export async function showArchive(context: Context, path: string, json: boolean): Promise<void> {
  requireDirectory(path);
  if (!isArchive(path)) throw fail('NoSuchDirectory', `${path} is not a network backup: it has no archive.json.`);
  const { catalog } = await openArchive(path);
  const { origin, retainMs } = catalog;
  const { cluster, machine } = origin;
  const bases = catalog.ranges
    .flatMap((range) => range.bases)
    .map(({ op, position, stateHash, checkpoint, verifiedAtMs }) => ({
      op,
      position,
      stateHash,
      bytes: checkpoint?.contentBytes ?? 0,
      verified: timeText(verifiedAtMs * 1000),
    }));
  const logBytes = catalog.ranges.flatMap(({ logs }) => logs).reduce((sum, { bytes }) => sum + bytes, 0);
  const [ranges, gaps] = [rangeRows(catalog), gapRows(catalog)];
  if (json) return printJson(context, { cluster, machine, retainMs, ranges, gaps, bases, logBytes });
  const { out, colors } = context.terminal;
  line(out, `cluster    ${cluster}${machine === null ? '' : `, machine ${escapeControls(machine)}`}`);
  if (retainMs !== null) line(out, `retention  ${durationText(retainMs)}`);
  for (const range of ranges) line(out, `range      ${describeRange(range)}`);
  for (const gap of gaps) line(out, colors.yellow(`missing    ${describeGap(gap)}`));
  for (const { op, position, bytes, verified } of bases) {
    line(out, `base       op ${op}, position ${position}, ${bytes} bytes, verified ${verified}`);
  }
  line(out, `log        ${logBytes} bytes`);
}
