import { expect, it } from 'vitest';
import { Bench } from './scripted-server.ts';

const commitMs = 100;

/** A single node behind a slow link that all connections share. Each connection preserves order. */
class SlowLink {
  private readonly bench = new Bench({}, ['ws://0']);
  private readonly bytesPerTick: number;
  private readonly underWay = new Map<number, { bytes: number; readonly arrive: () => void }[]>();
  private committed = 0;
  private readonly commits: { readonly atMs: number; readonly answer: () => void }[] = [];

  constructor(bytesPerSecond: number) {
    this.bytesPerTick = bytesPerSecond / 100;
    this.bench.open();
  }

  /** Writes a megabyte, and returns the seconds until the reply. */
  write(): number {
    const { bench } = this;
    const beganMs = bench.now;
    const call = bench.command('x'.repeat(1_000_000), 120_000);
    bench.flush();
    while (bench.fate(call) === undefined) this.pass();
    expect(bench.fate(call)).toBe('ok');
    return Math.round((bench.now - beganMs) / 1000);
  }

  /** Issues writes of a megabyte that time out after five seconds, and returns how many commit. */
  hurry(times: number): number {
    const { bench } = this;
    for (let i = 0; i < times; i++) {
      const untilMs = bench.now + 8_000;
      bench.command('x'.repeat(1_000_000), 5_000);
      bench.flush();
      while (bench.now < untilMs) this.pass();
    }
    return this.committed;
  }

  private pass(): void {
    const { bench } = this;
    for (const [connection, { open }] of bench.links) if (!open) bench.welcome('ws://0', 0, connection);
    this.load();
    this.carry();
    while ((this.commits[0]?.atMs ?? Number.POSITIVE_INFINITY) <= bench.now) {
      this.commits.shift()?.answer();
      this.committed++;
    }
    bench.tick(10);
  }

  private load(): void {
    const { bench } = this;
    const put = (connection: number, bytes: number, arrive: () => void): void => {
      this.underWay.set(connection, [...(this.underWay.get(connection) ?? []), { bytes, arrive }]);
    };
    for (const request of bench.requests.splice(0)) {
      // A node replies on the client's newest connection.
      const answer = (): void => bench.accept({ ...request, connection: Math.max(...bench.links.keys()) });
      const arrive = (): void => void this.commits.push({ atMs: bench.now + commitMs, answer });
      put(request.connection, request.body.length, arrive);
    }
    for (const connection of bench.asked.splice(0)) put(connection, 50, () => bench.deliverStatus(connection));
  }

  private carry(): void {
    const busy = [...this.underWay].filter(([number, { length }]) => this.bench.links.has(number) && length > 0);
    for (const [, queue] of busy) {
      const [next] = queue;
      if (next === undefined) continue;
      next.bytes -= this.bytesPerTick / busy.length;
      if (next.bytes <= 0) queue.shift()?.arrive();
    }
  }
}

// Resent copies compete for the link. The first write discovers how slow it is, the second waits for the first one's
// copies, and later ones take only their transfer time.
it.each([
  { megabits: 4, seconds: [2, 2, 2] },
  { megabits: 1, seconds: [14, 13, 8] },
  { megabits: 0.5, seconds: [30, 25, 16] },
])('writes of a megabyte succeed over a link of $megabits Mbit/s', ({ megabits, seconds }) => {
  const link = new SlowLink(megabits * 125_000);
  expect(seconds.map(() => link.write())).toEqual(seconds);
});

it('a write of a megabyte commits over a slow link although its caller timed out', () => {
  expect(new SlowLink(125_000).hurry(8)).toBeGreaterThan(4);
});

it('leaves a dead connection although large writes keep timing out on it', () => {
  const bench = new Bench({}, ['ws://0']);
  const dead = bench.open();
  for (let i = 0; i < 120; i++) {
    if (i % 30 === 0) bench.command('x'.repeat(1_000_000), 3_000);
    bench.tick(100);
    for (const [connection, { open }] of bench.links) if (!open) bench.welcome('ws://0', 0, connection);
  }
  expect(bench.requests.at(-1)?.connection).toBeGreaterThan(dead);
});
