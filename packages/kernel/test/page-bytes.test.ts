import { PackedWriter, RowView } from '@kimberlite/language/packed';
import { expect, test } from 'vitest';
import { Page } from '../src/query/plan/page.ts';

// The count decides where a page ends, also for a query in the log.
test.each(['', 'plain', 'é€😀', '\uFEFF\0'])(
  '%j counts alike as a packed cell, a decoded cell and a default',
  (text) => {
    const packed = (...cells) => {
      const writer = new PackedWriter();
      // The value's length, and the two halves of its version.
      for (const word of [0, 0, 1]) writer.u32(word);
      for (const cell of cells) writer.cell(cell);
      writer.data.setInt32(0, writer.length - 4);
      return new RowView(writer, 4, 0);
    };
    const table = {
      columns: [
        { name: 'n', type: 'int' },
        { name: 't', type: 'text' },
      ],
      defaults: [undefined, text],
    };
    for (const row of [packed(7, text), { version: 1, cells: [7, text] }, packed(7)]) {
      const page = new Page({ table, shown: [1, 0], limit: 1 });
      page.add(row);
      expect([page.rows, page.bytes]).toEqual([[{ n: 7, t: text }], 18 + Buffer.byteLength(text)]);
    }
  },
);
