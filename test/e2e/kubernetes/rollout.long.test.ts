import { expect, it } from 'vitest';
import { TestNamespace } from './test-namespace.ts';

it('a rollout keeps the quorum while a pod is down, and an uninstall does not wait', {
  timeout: 1_200_000,
}, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  const loseFirstPod = async (): Promise<void> => {
    k.hosts.unschedulable.add('shop-0');
    await k.deletePods('shop-0');
    await k.until('shop-0 is pending', async () => (await k.kubectl(['get', 'pods'])).includes('Pending'));
  };
  await k.init('shop');
  await k.applySecrets('shop');
  // As in release 0.3.0, these pods stop at once.
  await k.install('shop', '--set=rollout.waitSeconds=0');
  await k.rolledOut('shop');
  await loseFirstPod();
  const guarded = ['--set=rollout.waitSeconds=3600'];
  await expect(k.upgrade('shop', ...guarded)).rejects.toThrow(/restart shop-2 while shop-0 is not ready/);
  k.hosts.unschedulable.clear();
  await k.rolledOut('shop');
  await k.rolls('shop', () => k.upgrade('shop', ...guarded));

  await loseFirstPod();
  const last = k.hosts.pod('shop-2');
  await k.upgrade('shop', '--set=config.logLevel=debug');
  await k.until('shop-2 is ending', () => k.hosts.pod('shop-2') !== last);
  for (let id = 1; id <= 15; id++) await k.write('shop', id);
  expect(last?.logs('kimberlite')).not.toContain('handing over');
  k.hosts.unschedulable.clear();
  await k.rolledOut('shop');
  expect(await k.ids('shop')).toHaveLength(15);

  await loseFirstPod();
  await k.uninstall('shop');
});
