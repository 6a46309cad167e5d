import { type ClusterId, concatBytes, err, nameContent, ok } from '@kimberlite/base';
import { nodeHasher as hasher } from '@kimberlite/node';
import { createReplay, type SegmentedStates, segmentsInMemory, type StateMachine } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { stateMachineOf } from '../src/directory/machine.ts';

const cluster = 'a'.repeat(32) as ClusterId;
const kernel = stateMachineOf(null);

test('a replay starts from segments only if they are all there and their data is verified', () => {
  const options = { cluster, hasher, stateMachine: kernel, foundedIn: 4 };
  const { header, content, segments: steps } = createReplay(options).foundation(cluster, 'old');
  const segments = segmentsInMemory();
  const restore = (stateMachine: StateMachine<unknown>) => {
    const restoring = createReplay({ ...options, stateMachine, segments }).restore(
      nameContent(header, content(), hasher),
    );
    restoring.push(concatBytes([...content()]));
    return restoring.finish();
  };
  expect(restore(kernel)).toEqual(err(expect.stringContaining('is missing or damaged')));
  for (const segment of steps?.() ?? []) if (segment !== null) segments.add(segment);
  expect(restore(kernel)).toEqual(ok(undefined));
  const segmented: StateMachine<unknown>['segmented'] = (given) =>
    Object.assign(kernel.segmented?.(given) as SegmentedStates<unknown>, {
      *verify() {
        yield;
        return err('the rows differ');
      },
    });
  expect(restore({ ...kernel, segmented })).toEqual(err('the rows differ'));
});
