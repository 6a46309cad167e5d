import { expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { planReplacement, successionOf } from '../src/cluster/restore-plan.ts';

const findArchive = vi.hoisted(() => vi.fn());
vi.mock('@kimberlite/backup', async (original) => ({ ...(await original<object>()), findArchive }));

/** The clusters that a restore from `from` marks, while the archivers of those in `live` keep renewing their leases. */
async function marked({ line = ['own'], from = 'own', live = [], answers = false, abandoned = undefined }) {
  let beat = 0;
  const archive = (cluster: string) => ({
    cluster,
    location: cluster,
    ranges: [{ lastOp: 7 }],
    pulse: live.includes(cluster) ? `${beat}` : null,
  });
  findArchive.mockImplementation(async (location) => archive(location));
  const setting = {
    options: { setAside: answers },
    directory: new DraftDirectory(directoryForTest()),
    spec: { hosts: [] },
    ports: { pause: async () => void beat++ },
    messages: { warn() {} },
  };
  const source = {
    archive: archive(from),
    newest: archive(from),
    known: ['earlier', 'own', 'next'].map(archive),
    line,
  };
  const plan = await planReplacement(setting, { source, targets: [], answers, abandoned });
  return (await successionOf(setting, plan, 1)).replaced.map(({ cluster }) => cluster);
}

test.each([
  ["the directory's cluster and its successor", { line: ['own', 'next'], from: 'next' }, ['own', 'next']],
  ['no earlier cluster whose archive it reads', { from: 'earlier' }, ['own']],
  [
    'what an interrupted restore had yet to mark',
    { abandoned: { replaced: [{ cluster: 'earlier' }], formerHosts: [] } },
    ['own', 'earlier'],
  ],
  ['nothing if it reads another backup while the cluster runs out of reach', { from: 'snapshot', live: ['own'] }, []],
  [
    'nothing if it stops an old cluster whose successor runs elsewhere',
    { line: ['own', 'next'], live: ['next'], answers: true },
    [],
  ],
])('a restore marks %s', async (_, scenario, expected) => {
  expect(await marked(scenario)).toEqual(expected);
});

test.each([false, true])('a restore refuses an archive that is still written (a node answers: %s)', async (answers) => {
  await expect(marked({ live: ['own'], answers })).rejects.toThrow('an archiver writes to own');
});
