import { expect, it } from 'vitest';
import { warnOfEndedSupport } from '../src/cluster/host-software.ts';
import { webhook } from '../src/cluster/webhook.ts';
import { chooseNode } from '../src/hosts/find-node.ts';
import { installAdvice, supportEndsAtMs } from '../src/hosts/node-support.ts';

async function warningsOf(work: (messages: object) => unknown): Promise<string[]> {
  const warnings: string[] = [];
  await work({ warn: (text: string) => warnings.push(text) });
  return warnings;
}

it('knows when the support of each version ends', () => {
  const ends = [26, 27].map((major) => new Date(supportEndsAtMs(major)).toISOString().slice(0, 10));
  expect(ends).toEqual(['2029-04-30', '2030-04-30']);
});

it('warns once of the hosts whose Node.js is no longer supported', async () => {
  const members = ['v26.1.0', 'v28.1.0', 'v26.15.0'].map((version, index) => ({
    name: `db-${index}`,
    facts: {},
    host: { run: async () => ({ code: 0, stdout: `/usr/bin/node\t/usr/bin/node\t${version}\n`, stderr: '' }) },
  }));
  const on = (date: string) =>
    warningsOf((messages) => warnOfEndedSupport({ members, newcomers: [], nowMs: Date.parse(date), messages }));
  expect(await on('2029-04-01')).toEqual([]);
  expect(await on('2029-05-01')).toEqual([
    expect.stringMatching(/^warning: db-0, db-2: Node.js 26 .* since 2029-04-30\.\n {2}Unpack Node.js 27 /),
  ]);
});

it("advises a supported version, and not the distribution's package", () => {
  expect(installAdvice(Date.parse('2028-01-01'))).toContain('Node.js 26 ');
  const debian = { path: '/usr/bin/node', realPath: '/usr/bin/node', version: 'v18.19.0' };
  expect(() => chooseNode('db-0', [debian])).toThrow(/is v18.19.0.\nUnpack Node.js \d+ from https:\/\/nodejs.org/);
});

it.each([
  [{}, [], 1],
  [{ webhookFile: 'hook' }, [], 0],
  [{}, ['metrics'], 0],
])('warns of nodes with the settings %j that are watched by %j, %i times', async (config, watchedBy, count) => {
  const status = { replicas: [{ reachable: true, watchedBy }] };
  const warnings = await warningsOf((messages) => webhook.plan({ spec: {}, reached: [{ config }], status, messages }));
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('--webhook-file')));
});
