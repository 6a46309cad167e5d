import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

let collector: NodeJS.GCFunction | undefined;

function exposedCollector(): NodeJS.GCFunction {
  if (collector === undefined) setFlagsFromString('--expose-gc');
  collector ??= runInNewContext('gc') as NodeJS.GCFunction;
  return collector;
}

/** Blocks for a whole major collection. */
export const collectAtOnce = (): void => exposedCollector()();

/** Blocks for a collection of the young generation. */
export const collectYoung = (): void => exposedCollector()({ type: 'minor' });
