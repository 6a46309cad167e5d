import { describe, expect, it } from 'vitest';
import type { Stage } from '../src/faults.ts';
import { type DrillReport, transferScenario } from '../src/index.ts';
import type { NodeState } from '../src/page/node-watch.ts';
import type { Recorder } from '../src/page/recorder.ts';
import { disturbancesIn, episodesOf, type Seen, summarise } from '../src/remote/disturbances.ts';
import { Observation, type ObserveOptions } from '../src/remote/observation.ts';
import { runShellCommand } from '../src/remote/shell-command.ts';

const undisturbed = {
  endpoints: [],
  primary: async () => 0,
  statuses: async () => [{ replica: 0, role: 'primary', status: 'normal', view: 1 }],
};

describe('the faults that observe infers', () => {
  const steady = Array.from({ length: 200 }, (_, index) => index * 100);
  const change = (at: number, replica: number, state: NodeState, isRestart = false) => ({
    at,
    replica,
    state,
    isRestart,
  });
  const found = (seen: Partial<Seen>) =>
    episodesOf(disturbancesIn({ from: 1000, to: 19_000 }, { changes: [], views: [], writtenAt: steady, ...seen })).map(
      ({ disturbances }) => summarise(disturbances),
    );

  it('exclude what happened before the observation, and short gaps', () => {
    const changes = [change(0, 0, 'no-quorum'), change(500, 0, 'primary')];
    const writtenAt = steady.filter((at) => at <= 5000 || at >= 5900);
    expect(found({ changes, writtenAt, views: [{ at: 400, view: 1, primary: 0 }] })).toEqual([]);
  });

  it('join nearby disturbances, and are separated by quiet periods', () => {
    const changes = [
      change(2000, 0, 'unreachable'),
      change(2200, 1, 'view-change'),
      change(2300, 1, 'primary'),
      change(6000, 0, 'backup', true),
      change(15_000, 2, 'no-quorum'),
    ];
    const writtenAt = steady.filter((at) => at <= 9000 || at >= 10_500);
    expect(found({ changes, writtenAt, views: [{ at: 2300, view: 2, primary: 1 }] })).toEqual([
      { replicas: [0], evidence: 'node 0 unreachable for 4.0 s; view 2 with primary 1; node 0 restarted' },
      { replicas: [], evidence: 'writes stalled for 1500 ms' },
      { replicas: [2], evidence: 'node 2 without a quorum until the end' },
    ]);
  });
});

describe('observe on an undisturbed cluster', () => {
  function observed(options: ObserveOptions, calls = 0) {
    let writes = 0;
    const load = {
      history: { length: calls },
      spans: [],
      // An acknowledgement every 100 ms, into the future.
      writtenAt: Array.from({ length: 2000 }, (_, index) => performance.now() + index * 100),
      stop: async () => {},
      get counts() {
        return { writes: writes++ };
      },
    };
    const recorder = { watchNodes: () => ({ changes: [], views: [] }) } as unknown as Recorder;
    const observation = new Observation({ durationMs: 1, ...options }, recorder);
    return { observation, round: observation.inject({ cluster: undisturbed, load } as unknown as Stage) };
  }

  it('fails, because nothing was tested', async () => {
    const { observation, round } = observed({});
    await round;
    const report = observation.revise({ verdict: 'pass', problems: [] } as unknown as DrillReport);
    expect(report).toMatchObject({ verdict: 'fail', problems: [expect.stringContaining('no fault was observed')] });
  });

  it('fails if a command has no effect', async () => {
    await expect(observed({ command: 'true' }).round).rejects.toThrow('the command had no visible effect');
  });

  it('starts no further round after a failed repair', async () => {
    const { observation, round } = observed({ command: 'true', repairCommand: 'exit 4' });
    await expect(round).rejects.toThrow('may still have the fault');
    const { problems } = observation.revise({ problems: [] } as unknown as DrillReport);
    expect(problems).toEqual(['the repair command exited with code 4: exit 4']);
  });

  it('ends at the limit of calls', async () => {
    const lines: string[] = [];
    const full = { callsMax: 10, durationMs: 3_600_000 };
    await observed({ ...full, onProgress: (line) => lines.push(line) }, 10).round;
    expect(lines.join()).toContain('the limit of 10 calls is reached');
    await expect(observed({ ...full, command: 'true' }, 10).round).rejects.toThrow('limit of 10 calls');
  });
});

it('kills a command that does not end', async () => {
  await expect(runShellCommand('sleep 600', { name: 'it', variables: {}, timeoutMs: 50 })).rejects.toThrow(
    'it did not end within 0.05 s: sleep 600',
  );
});

it.each([
  ['the primary stays', null, 'a primary other than node 0'],
  ['the primary refuses', 'no other voter', 'the transfer failed: no other voter'],
])('a transfer fails if %s', async (_name, refusal, message) => {
  const { inject } = transferScenario(async () => refusal, 1);
  await expect(inject({ cluster: undisturbed } as unknown as Stage)).rejects.toThrow(message);
});
