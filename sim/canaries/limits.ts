import { adapter, type Canary, faults, kernel, plain, vsr } from './canary.ts';

// The rule of a full idempotency window, and the bound on replay.

const withKeys = { ...plain, world: { ...faults('crash'), plan: { keyWindow: 6 } }, seedsMax: 20 } as const;
const costly = { replayCostFactor: 8_000, checkpointInterval: 16_384 };
const withCostlyReplay = { ...plain, world: { ...faults('crash'), plan: costly }, seedsMax: 20 } as const;

export const limits: readonly Canary[] = [
  {
    ...withKeys,
    id: '108.1',
    name: "a busy caller's keys are evicted although they are among the newest",
    patches: [kernel('key !== undefined && key < keptFrom', 'key !== undefined')],
    caughtBy: { kind: 'key-window', message: 'is forgotten after' },
  },
  {
    ...withKeys,
    id: '108.2',
    name: "a full window evicts its oldest key, so a flood evicts a quiet caller's",
    patches: [kernel('const passed = [];', "const passed = []; return 'oldest';")],
    caughtBy: { kind: 'key-window', message: 'a flood has evicted' },
  },
  {
    ...withKeys,
    id: '108.3',
    name: 'a window with several callers evicts nothing',
    patches: [kernel('if (fitsWhenCutTo(keys))', 'if (true)')],
    caughtBy: { kind: 'key-window', message: 'ends with' },
  },
  {
    ...withCostlyReplay,
    id: '109.1',
    name: 'checkpoints are due only by ops and bytes',
    patches: [vsr('opReplayUs + cost.replayUs', '0')],
    caughtBy: { kind: 'replay-bound', message: 'to replay after' },
  },
  {
    ...withCostlyReplay,
    id: '109.2',
    name: "a request's work depends on whether the replica has admitted it",
    patches: [adapter('replayUs: replayUsOf(', 'replayUs: (admitted === undefined ? 1 : 0) + replayUsOf(')],
    caughtBy: { kind: 'replay-bound', message: 'counts' },
  },
];
