import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { type ClusterLock, type Host, layout, lockHosts, script, type Session } from '../src/hosts/index.ts';
import { localSsh, scratch } from './local-ssh.ts';

const patiently = { timeout: 60_000 };

/** A host with a lock of its own. */
function machine(name: string): Host & { readonly sessions: Session[] } {
  const [host, directory, sessions] = [localSsh().host(name), scratch(), [] as Session[]];
  const moved = (command: readonly string[]): string[] => command.map((word) => word.replace(layout.lock, directory));
  return {
    name,
    sessions,
    run: (command, options) => host.run(moved(command), options),
    open(command, onLine) {
      const session = host.open(moved(command), onLine);
      sessions.push(session);
      return session;
    },
  };
}

const down = (name: string): Host => localSsh('exit 255').host(name);

async function lock(hosts: readonly Host[], leaseMs = 45_000): Promise<ClusterLock> {
  const held = await lockHosts(hosts, { purpose: 'cluster up', leaseMs });
  onTestFinished(held.release);
  return held;
}

async function cut({ sessions: [session] }: ReturnType<typeof machine>): Promise<void> {
  session?.close();
  await session?.ended;
}

describe.runIf(process.platform === 'linux')('the lock', () => {
  test('goes to one of two commands, and names it to the other', async () => {
    const hosts = ['a', 'b', 'c'].map(machine);
    const results = await Promise.allSettled([lock(hosts), lock(hosts.toReversed())]);
    const reasons = results.flatMap((result) => (result.status === 'rejected' ? String(result.reason) : []));
    expect(reasons).toEqual([expect.stringContaining(`process ${process.pid}`)]);
  });

  test('needs a majority, and its holder stops without one', async () => {
    const [a, b, c] = [machine('a'), machine('b'), machine('c')];
    await expect(lock([a, down('b'), down('c')])).rejects.toThrow('needs a majority of the 3 hosts');
    const held = await lock([a, b, c]);
    await cut(a);
    expect(await held.guard(c).run(['cat'], { input: 'x' })).toMatchObject({ stdout: 'x' });
    await cut(b);
    await expect(held.guard(c).run(['true'])).rejects.toThrow('lost its lock');
    expect([...(await lock([a, b, down('c')])).unreachable.keys()]).toEqual(['c']);
  });

  test('ends on the host when heartbeats stop', async () => {
    const a = machine('a');
    const mute: Host = { ...a, open: (...args) => ({ ...a.open(...args), send() {}, close() {} }) };
    // On a slow machine, so short a lease is over before it is granted.
    await lock([mute], 300).catch(() => {});
    await a.sessions[0]?.ended;
    expect((await lock([a])).assertHeld).not.toThrow();
  });

  test('stops a holder that has not noticed its successor', async () => {
    const [a, file] = [machine('a'), join(scratch(), 'ran')];
    let notice = (): void => {};
    const ended = new Promise<void>((resolve) => (notice = resolve));
    const first = await lock([{ ...a, open: (...args) => ({ ...a.open(...args), ended, close: notice }) }]);
    await cut(a);
    await (await lock([a])).release();
    await expect(first.guard(a).run(['touch', file])).rejects.toThrow('lost its lock');
    expect(existsSync(file)).toBe(false);
  });

  test('waits for a command that the previous holder has left running', async () => {
    const [a, file] = [machine('a'), join(scratch(), 'work')];
    const first = await lock([a]);
    const work = script('touch "$1"; until [ -s "$1" ]; do sleep 0.02; done; sleep 0.5; rm "$1"', file);
    const left = first.guard(a).run(work).catch(String);
    await vi.waitUntil(() => existsSync(file), patiently);
    await cut(a);
    writeFileSync(file, 'go on');
    await lock([a]);
    expect(existsSync(file)).toBe(false);
    expect(await left).toContain('lost its lock');
  });
});
