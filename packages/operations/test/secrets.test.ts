import { formatSecrets, secretsDigest } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { readSecrets, withNewSalt } from '../src/cluster/secret-store.ts';
import { awaitSecrets } from '../src/cluster/secrets-wait.ts';
import { desiredSecrets, secrets } from '../src/cluster/secrets.ts';
import { checkSignInChange, rotationSteps } from '../src/cluster/sign-in-secret.ts';

const of = (values: object) => withNewSalt(new Map(Object.entries(values)));
const memberWith = (text: string, config = {}) => ({
  replica: 0,
  facts: { config },
  host: { run: async () => ({ code: 0, stdout: `\n${text}` }) },
});

test("a new cluster gets a sign-in secret, and a takeover keeps the hosts' values", async () => {
  const prepared = async (...texts: string[]) => {
    const directory = new DraftDirectory(directoryForTest());
    if (texts.length === 0) directory.write({ name: 'ca-key.pem' });
    await secrets.prepare({ directory, isNew: texts.length === 0, members: texts.map((text) => memberWith(text)) });
    return Object.fromEntries(readSecrets(directory).values);
  };
  expect(await prepared()).toEqual({ BETTER_AUTH_SECRETS: expect.stringMatching(/^1:.{43}$/) });
  expect(await prepared('A=1', "A='1'")).toEqual({ A: '1' });
  await expect(prepared('A=1\nB=1', 'A=1')).rejects.toThrow('differ in B.');
});

test.each([
  [{ secretsFile: 'f' }, { A: '1' }, 'reload'],
  [{ secretsFile: 'f' }, { NODE_OPTIONS: '1' }, 'restart'],
  [{}, { A: '1' }, 'restart'],
  [{}, {}, 'none'],
])('a node with %j takes %j by %s', (config, values, effect) => {
  expect(desiredSecrets(memberWith('', config), of({}), of(values)).effect).toBe(effect);
});

test('the wait for a reload ends only with the answer to this change', async () => {
  const wanted = of({ A: '1' });
  const digest = secretsDigest(wanted);
  const statusWith = (row: object) => ({
    replicas: [{ replica: 0, reachable: true, functionsHash: 'f', secretsDigest: 'old', ...row }],
  });
  const refusing = (refused: string) => ({
    warnings: [{ code: 'secrets-reload-failed', message: `digest ${refused}, broken` }],
  });
  const member = memberWith(formatSecrets(wanted));
  const wait = (...rows: object[]) => {
    let nowMs = 0;
    const ports = { status: async () => statusWith(rows.shift()), nowMs: () => nowMs, pause: (ms) => (nowMs += ms) };
    return awaitSecrets(
      ports,
      { status: statusWith({}) },
      { ...member, node: { files: [desiredSecrets(member, wanted, wanted)] } },
    );
  };
  await wait({}, refusing('earlier'), { secretsDigest: digest });
  await expect(wait({}, refusing(digest))).rejects.toThrow('broken');
  await expect(wait({ secretsDigest: digest, functionsHash: undefined })).rejects.toThrow('still loading');
});

test.each([
  [{}, 'default', ''],
  [{ BETTER_AUTH_SECRET: 'single' }, 'single', ''],
  [{ BETTER_AUTH_SECRETS: '2:b,1:a' }, 'b', ',2:b,1:a'],
])('a rotation from %j keeps every secret, and continues after an interruption', (start, former, rest) => {
  const [first, second] = rotationSteps(of(start).values, 0, false);
  const secret = first.get('BETTER_AUTH_ACCEPTED_SECRET');
  expect(Object.fromEntries(first)).toEqual({ ...start, BETTER_AUTH_ACCEPTED_SECRET: secret });
  const list = `${rest ? 3 : 1}:${secret}${rest}`;
  expect(Object.fromEntries(second)).toMatchObject({
    ...start,
    BETTER_AUTH_SECRETS: list,
    BETTER_AUTH_ACCEPTED_SECRET: former,
  });
  expect(rotationSteps(first, 0, false)).toEqual([first, second]);
  expect(rotationSteps(second, 0, false)).toEqual([second]);
  expect(rotationSteps(second, 8 * 86_400_000, false)[1].get('BETTER_AUTH_ACCEPTED_SECRET')).toBe(secret);
  const [cut] = rotationSteps(second, 0, true);
  expect(cut.has('BETTER_AUTH_ACCEPTED_SECRET')).toBe(false);
  checkSignInChange(second, cut, false);
});

test.each([
  ['an editor', { text: 'A=theirs' }, true],
  ['another copy of the directory', { record: { revision: 'unknown' } }, true],
  ['the cluster before a restore', { isNew: true }, true],
  ['an earlier `env set`', {}, false],
])('whether the directory keeps a replaced value that came from %s', async (_, source, isKept) => {
  const { text = formatSecrets(of({ A: 'theirs' })), record = null, isNew = false } = source;
  const directory = new DraftDirectory(directoryForTest());
  directory.write({ name: 'secrets.env', text: formatSecrets(of({ A: 'ours' })) });
  const member = { ...memberWith(text), facts: { config: {}, record } };
  const warnings: string[] = [];
  await secrets.files(
    { directory, isNew, members: [member], messages: { warn: (line) => warnings.push(line) } },
    member,
  );
  const names = directory.changed;
  directory.save();
  expect(names.some((name) => directory.read(name).includes('theirs'))).toBe(isKept);
  expect(warnings).toEqual(isKept ? [expect.not.stringContaining('theirs')] : []);
});
