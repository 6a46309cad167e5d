import { describe, expect, it } from 'vitest';
import { run } from './harness.ts';

const commands = [
  'new',
  'deploy',
  'migrate',
  'dev',
  'init',
  'token',
  'cert',
  'start',
  'format',
  'config',
  'status',
  'exec',
  'query',
  'tables',
  'describe',
  'watch',
  'logs',
  'export',
  'import',
  'repl',
  'transfer',
  'member',
  'recover',
  'backup',
  'restore',
  'fork',
  'bench',
  'drill',
  'inspect',
  'verify',
  'sysdump',
  'sim',
];

describe('usage', () => {
  it.each(commands)('%s --help succeeds and shows examples', async (name) => {
    const argv = name === 'config' ? ['config', 'check', '--help'] : [name, '--help'];
    const { code, out, err } = await run(argv);
    expect(code).toBe(0);
    expect(err).toBe('');
    expect(out).toContain('Examples:');
    expect(out).toMatch(/\$ k/);
  });

  it.each(commands)('%s --help wraps its description to the full width', async (name) => {
    const { out } = await run([name, '--help']);
    const about = out.split('\n\n')[1]?.split('\n') ?? [];
    const [words, ends] = [about.map((line) => line.split(' ')[0] ?? ''), about.map((line) => /[.:]$/.test(line))];
    // The next word would not have fit, or a sentence has ended.
    about.slice(0, -1).forEach((line, i) => {
      if (ends[i] !== true) expect(line.length + 1 + (words[i + 1] ?? '').length, line).toBeGreaterThan(80);
    });
  });

  it('drill --help has a line for each scenario', async () => {
    const { out } = await run(['drill', '--help']);
    for (const name of ['kill-primary', 'kill-all', 'kill-two', 'pause-primary'])
      expect(out).toMatch(new RegExp(`^  ${name} +\\w`, 'm'));
  });

  it('--help lists exactly the existing commands', async () => {
    const { out } = await run(['--help']);
    for (const name of commands) expect(out).toMatch(new RegExp(`^  ${name}\\b`, 'm'));
    expect(out).not.toMatch(/^ {2}defragment\b/m);
  });

  it.each([
    [['stauts'], /Did you mean status/],
    [['defragment'], /unknown command 'defragment'/],
    [['exec'], /missing required argument 'json'/],
    [['exec', '{not json'], /not JSON/],
    [['exec', '42'], /A command must be a JSON object/],
    [['query', '[]'], /A query must be a JSON object/],
    [['status', '--endpoint', 'x'], /unknown option '--endpoint'.*\(Did you mean --endpoints/s],
    [['status', '--endpoints', 'http://127.0.0.1:7001'], /not a ws:\/\/ or wss:\/\/ URL/],
    [['status', '--endpoints', ','], /contains no endpoint/],
    [['status', '--endpoints', 'ws://127.0.0.1:7001/db'], /must not contain credentials, a path/],
    [['fork', 'backup', '--at', 'position 4711'], /--at must be a position such as 4711.*not "position 4711"/],
    [['bench', '--clients', 'many'], /--clients must be a whole number/],
    [['bench', '--mode', 'fast'], /write, read, mixed or transfer/],
    [['bench', '--warm-up', 'long'], /--warm-up must be a whole number from 0/],
    [['bench', '--clients', '1', '--connections', '2'], /--connections 2 exceeds --clients 1/],
    [['dev', '--nodes', '4'], /--nodes must be 3 or 5/],
    [['dev', '--tenant', '1'], /--tenant needs --functions/],
    [['drill'], /Missing scenario\. Choose kill-primary, .*or --all/],
    [['drill', 'kill-primry'], /Unknown scenario "kill-primry"\. Choose kill-primary/],
    [['drill', 'kill-two', '--nodes', '3'], /kill-two needs --nodes 5/],
    [['drill', 'kill-all', '--nodes', '4'], /--nodes must be 3 or 5/],
    [['drill', 'kill-all', '--rounds', '0'], /--rounds must be a whole number from 1/],
    [['drill', 'kill-all', '--all'], /Omit either --all or "kill-all"/],
    [[], /Missing command/],
  ])('%j is wrong usage: exit code 2 and a reason', async (argv, reason) => {
    const { code, out, err } = await run(argv);
    expect(err).toMatch(reason);
    expect(code).toBe(2);
    expect(out).toBe('');
  });

  it('prints one JSON document for wrong usage with --json', async () => {
    const { code, out } = await run(['exec', '{', '--json']);
    expect(code).toBe(2);
    expect(JSON.parse(out)).toMatchObject({ ok: false, error: { code: 'WrongUsage' } });
  });

  it('reads - from stdin', async () => {
    const { code, err } = await run(['exec', '-'], { stdin: 'nonsense' });
    expect(code).toBe(2);
    expect(err).toContain('stdin');
  });

  it('refuses stdin that is not UTF-8', async () => {
    const latin1 = Buffer.from('{"type":"CreateTenant","tenantId":1,"name":"Köln"}', 'latin1');
    const { code, err } = await run(['exec', '-', '--endpoints', 'ws://127.0.0.1:1'], { stdin: latin1 });
    expect(code).toBe(2);
    expect(err).toContain('not UTF-8');
  });

  it('refuses JSON that would set a prototype', async () => {
    const { code, err } = await run(['exec', '{"type":"Insert","row":{"__proto__":{"x":1}}}']);
    expect(code).toBe(2);
    expect(err).toContain('__proto__');
  });
});

describe('an unreachable cluster', () => {
  const nobody = 'ws://127.0.0.1:1';

  it('fails with its own error code and a fix', async () => {
    const { code, out, err } = await run(['status', '--json', '--endpoints', nobody]);
    expect(code).toBe(1);
    expect(JSON.parse(out)).toMatchObject({ ok: false, error: { code: 'ConnectFailed' } });
    expect(err).toContain('npm start');
  });

  it('is taken from KIMBERLITE_ENDPOINTS without --endpoints', async () => {
    const { code, err } = await run(['status'], { env: { KIMBERLITE_ENDPOINTS: `${nobody},ws://127.0.0.1:2` } });
    expect(code).toBe(1);
    expect(err).toContain('127.0.0.1:2');
  });
});
