import { expect, test } from 'vitest';
import { YoungMap } from '../src/young-map.ts';

test('it keeps the entries and the order of a Map through its copies', () => {
  const [young, model] = [new YoungMap<number, number>(), new Map<number, number>()];
  for (let i = 0; i < 1000; i++) {
    for (const map of [young, model]) map.set((i * 7) % 31, i).delete((i * i) % 29);
    expect([young.size, young.get(i % 31), ...young]).toEqual([model.size, model.get(i % 31), ...model]);
  }
});
