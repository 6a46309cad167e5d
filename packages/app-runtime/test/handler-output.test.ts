import { expect, test } from 'vitest';
import { HandlerOutput, outputLengthMax } from '../src/output/handler-output.ts';

test('a reader that falls behind learns how much it has missed, and gets the rest in bounded batches', () => {
  const output = new HandlerOutput();
  const { cursor } = output.read(0);
  for (let i = 0; i < 100_000; i++) output.add({ stream: 'stdout', text: String(i) });
  let batch = output.read(cursor);
  const { skipped } = batch;
  const entries = [...batch.entries];
  expect(JSON.stringify(batch).length).toBeLessThan(outputLengthMax.batch);
  while (batch.hasMore) entries.push(...(batch = output.read(batch.cursor)).entries);
  expect(skipped).toBeGreaterThan(80_000);
  expect(entries.map(({ text }) => Number(text))).toEqual(
    Array.from({ length: 100_000 - skipped }, (_, i) => skipped + i),
  );
});

test('a long text is cut', () => {
  const output = new HandlerOutput();
  output.add({ stream: 'stdout', text: 'é'.repeat(10_000_000) });
  expect(output.read(1).entries[0]?.text).toBe(`${'é'.repeat(outputLengthMax.entry)}…`);
});
