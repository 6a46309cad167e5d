import { SegmentUnavailable } from '@kimberlite/base';
import { HeldTimers, holdTimersQuery } from '@kimberlite/kernel';
import { decodeQueryAnswer, encodeQuery } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { StoredReplica, valueOf } from '../../kernel/test/catalog/stored-replica.ts';
import { DeliveryKernel, schedule } from '../../kernel/test/delivery-kernel.ts';
import { startQuery } from '../src/state-machine/answer-query.ts';

test('a hold of timers ends when its segments are gone, so that the repeated query is answered', () => {
  const [kernel, replica, held] = [new DeliveryKernel(4), new StoredReplica(), new HeldTimers()];
  kernel.run(schedule('a', { afterMs: 1_000 }));
  const old = valueOf(replica.open(replica.write(kernel.state).root));
  held.stateFor(old, holdTimersQuery(1), 'all');
  kernel.run(schedule('b', { afterMs: 1_000 }));
  replica.cache.trim();
  replica.segments.clear();
  const read = (): unknown => {
    const body = encodeQuery({ ...holdTimersQuery(1), at: { position: old.position } });
    const started = startQuery(kernel.state, body, undefined, held);
    const answer = started instanceof Uint8Array ? started : started.advance();
    return answer && decodeQueryAnswer(answer);
  };
  expect(read).toThrow(SegmentUnavailable);
  expect(read()).toMatchObject({ value: { error: { code: 'PositionUnavailable' } } });
});
