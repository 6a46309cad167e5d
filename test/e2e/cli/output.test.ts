import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bin } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { TestProcess } from '../../support/process.ts';

const kimberlite = `'${process.execPath}' '${bin}'`;
const help = `${kimberlite} --help`;
const shell = async (script: string) => {
  const process = new TestProcess('sh', ['-c', script]);
  return { code: (await process.ended).code, err: process.err };
};

it('a command whose output does not fit onto the disk fails', async () => {
  const directory = temporaryDirectory();
  const file = join(directory.path, 'help.txt');
  try {
    // The limit cuts the last write short without an error, as a disk does when it fills up.
    const cut = await shell(`ulimit -f 1; ${help} > '${file}'`);
    expect(cut).toEqual({ code: 1, err: expect.stringContaining('incomplete: EFBIG') });
    expect(readFileSync(file, 'utf8')).toMatch(/^Usage: /);
  } finally {
    directory.remove();
  }
  expect(await shell(`${help} > /dev/full`)).toEqual({ code: 1, err: expect.stringContaining('incomplete: ENOSPC') });
});

it('a reader that closes the pipe early causes no failure', async () => {
  expect(await shell(`{ ${help}; echo $? >&2; } | true`)).toEqual({ code: 0, err: '0\n' });
});

it('a command that loads most of the packages writes to a pipe', async () => {
  const { code, err } = await shell(`${kimberlite} config check /nowhere | cat; ${kimberlite} verify /nowhere | cat`);
  expect({ code, err }).toEqual({ code: 0, err: expect.stringMatching(/ENOENT.*\/nowhere does not exist/s) });
});
