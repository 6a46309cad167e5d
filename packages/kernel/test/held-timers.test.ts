import { describe, expect, it } from 'vitest';
import { HeldTimers, holdTimersQuery, query, validateInVersion } from '../src/index.ts';
import { DeliveryKernel, schedule, start } from './delivery-kernel.ts';

/** A kernel whose timer "a" was replaced by "b" after a hold. */
function heldKernel(scope: number | 'all', extraBytesMax?: number) {
  const kernel = new DeliveryKernel(3);
  const held = new HeldTimers(extraBytesMax);
  kernel.run(schedule('a', { afterMs: 1_000 }));
  const at = { position: kernel.state.position };
  held.stateFor(kernel.state, holdTimersQuery(1), scope);
  kernel.run({ type: 'Cancel', tenantId: 1, timer: 'a' }, schedule('b', { afterMs: 1_000 }));
  const read = (reader = scope): unknown => {
    const asked = { tenantId: 1, table: '$timers', select: ['timer', 'transaction'], at };
    const answer = query(held.stateFor(kernel.state, asked, reader), asked);
    return answer.ok ? answer.value.rows.map(({ timer }) => timer) : answer.error.code;
  };
  return { kernel, held, read };
}

describe('held timers', () => {
  it('are kept while they are read, and only for tokens of the same scope', () => {
    const { held, read } = heldKernel('all');
    for (const seconds of [100, 130]) held.expire(start + seconds * 1e6);
    expect([read(), read(1)]).toEqual([['a'], 'PositionUnavailable']);
    for (const seconds of [140, 171]) held.expire(start + seconds * 1e6);
    expect(read()).toBe('PositionUnavailable');
  });

  it("are limited in number, and do not give way to another tenant's", () => {
    const { kernel, held, read } = heldKernel(1);
    const holdMany = (tenantId: number): void => {
      for (let i = 0; i < 8; i++) {
        kernel.run(schedule('c', { afterMs: 1_000 }));
        held.stateFor(kernel.state, holdTimersQuery(tenantId), tenantId);
      }
    };
    holdMany(2);
    expect(read()).toEqual(['a']);
    holdMany(1);
    expect(read()).toBe('PositionUnavailable');
  });

  it('are limited in size, at the cost of the tenant that holds the most replaced timers', () => {
    const { kernel, held, read } = heldKernel(1, 0);
    const table = { tenantId: 2, table: 'counters' };
    kernel.run(
      { type: 'CreateTenant', tenantId: 2, name: 'two' },
      { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    );
    const positions = ['x', 'y', 'z'].map((letter) => {
      const commands = [{ type: 'Upsert', table: 'counters', row: { id: 1, text: letter.repeat(20_000) } }];
      kernel.run(schedule('large', { tenantId: 2, afterMs: 1_000, commands }));
      held.stateFor(kernel.state, holdTimersQuery(2), 2);
      return kernel.state.position;
    });
    kernel.run(schedule('later', { afterMs: 1_000 }));
    const isHeld = positions.map((position) => {
      const asked = { tenantId: 2, table: '$timers', at: { position } };
      return query(held.stateFor(kernel.state, asked, 2), asked).ok;
    });
    expect([isHeld, read()]).toEqual([[false, false, true], ['a']]);
  });

  it('are not shown once their tenant is deleted', () => {
    const { kernel, read } = heldKernel(1);
    kernel.run({ type: 'DeleteTenant', tenantId: 1 });
    expect(read()).toBe('TenantNotFound');
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'new' });
    expect(read()).toEqual([]);
  });

  it('do not change a query in a log of protocol version 2', () => {
    const { kernel } = heldKernel(1);
    const asked = { ...holdTimersQuery(1), at: 4 };
    expect([2, 3].map((version) => validateInVersion({ type: 'Query', query: asked }, version).ok)).toEqual([
      false,
      true,
    ]);
    expect(query({ ...kernel.state, version: 2 }, holdTimersQuery(1))).toMatchObject({
      error: { code: 'ColumnNotFound' },
    });
    expect(kernel.timers[0]).not.toHaveProperty('transaction');
  });
});
