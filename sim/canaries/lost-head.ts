import type { Stage } from '@kimberlite/sim';
import { type Canary, faults, log, plain, scenario, vsr } from './canary.ts';
import { cast, commitOf, settle, type Steps, steady } from './scenarios.ts';

// Bugs that make a backup forget an acknowledged op whose prepare and header record are both destroyed.

/**
 * The primary `a` commits an op with backup `c` alone. That op is destroyed on `c`, which restarts and receives a
 * start_view from before the op. Then `a` goes down. The backups must wait for it, because it has the only copy.
 */
function* lostHead(stage: Stage): Steps {
  yield steady(stage);
  const { a, c } = cast(stage);
  const recorded: { readonly frame: Uint8Array; readonly op: number }[] = [];
  stage.judge((from, to, message, frame) => {
    const [first] = recorded;
    if (from !== a) return 'pass';
    if (first === undefined) {
      if (to === c && message.type === 'start-view') recorded.push({ frame, op: (message.suffix.at(-1)?.op ?? 0) + 1 });
      return 'pass';
    }
    if (message.type !== 'prepare') return message.type === 'start-view' ? 'lose' : 'pass';
    return to === c && message.prepare.header.op <= first.op ? 'pass' : 'lose';
  });
  // A restarted backup asks for a start_view.
  stage.crash(c);
  stage.boot(c);
  yield () => recorded.some(({ op }) => commitOf(stage, a) >= op);
  const [old] = recorded;
  if (old === undefined) throw new Error('no start_view was recorded');
  stage.judge((from) => (from === a ? 'lose' : 'pass'));
  // The header record is written after the ack.
  yield stage.after(30_000);
  stage.crash(c);
  stage.destroy(c, old.op);
  stage.boot(c);
  yield () => stage.state(c) !== undefined;
  stage.send(a, c, old.frame);
  yield stage.after(30_000);
  stage.crash(a);
  yield stage.after(2_000_000);
  yield* settle(stage);
}

const bugs = [
  {
    id: '70a',
    name: 'a replica unsure of its head accepts a start_view from before its boot',
    patches: [vsr('thisBoot: m.nonce === r.nonce,', 'thisBoot: true,')],
  },
  {
    id: '70b',
    name: 'an undecidable slot above the head counts as empty',
    patches: [log("verdict: 'undecidable',", "verdict: 'empty',")],
  },
];

/** Each bug must be found twice: by the scripted scenario, and by the fault that campaigns draw. */
export const lostHeads: readonly Canary[] = bugs.flatMap(({ id, name, patches }) => {
  // The backup's do_view_change ends below an op that it acknowledged.
  const bug = { ...plain, patches, caughtBy: { kind: 'nacks' }, fast: true } as const;
  return [
    { ...bug, id: `${id}.1`, name, world: scenario(lostHead, {}, { checkpointInterval: 16_384 }) },
    { ...bug, id: `${id}.2`, name: `${name}, under random faults`, world: faults('lose-head') },
  ];
});
