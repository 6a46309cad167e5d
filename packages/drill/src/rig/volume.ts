import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { errorMessage } from '@kimberlite/base/internal';
import { waitFor } from '@kimberlite/tooling';

// `kill -9` loses nothing that a node has written, because the page cache outlives the process. A volume is a real file
// system in an image file. The image holds only what the file system has sent to its device, so a copy of it is the
// disk after a power cut.

export const fileSystems = ['ext4', 'xfs', 'btrfs'] as const;
export type FileSystem = (typeof fileSystems)[number];

/**
 * Options for making and mounting each file system. They keep the image sparse, and postpone the periodic commit, which
 * could hide a missing sync.
 */
const settings: Readonly<Record<FileSystem, { readonly make: readonly string[]; readonly mount: string }>> = {
  ext4: { make: ['-E', 'lazy_journal_init=1'], mount: 'loop,commit=300,noinit_itable' },
  xfs: { make: [], mount: 'loop' },
  btrfs: { make: [], mount: 'loop,commit=300' },
};

/**
 * The smallest volume size, which is well above the free space that a node reserves. The image is sparse, so only
 * written blocks take up space.
 */
export const volumeBytesMin = 8 * 2 ** 30;

/** Time for a file system that nothing uses to stop writing, on a loaded machine. */
const quietMsMax = 120_000;

function run(program: string, ...args: string[]): Promise<string> {
  // The PATH of a cron job or a service often lacks the directories of mkfs.
  const env = { ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin'}:/usr/sbin:/sbin` };
  return new Promise((resolve, reject) => {
    execFile(program, args, { env }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim());
      else if (error.code === 'ENOENT') reject(new Error(`${program} is not installed`));
      else reject(new Error(`${program} failed: ${stderr.trim() || error.message}`));
    });
  });
}

/** Starts a shell that unmounts the path when this process exits, even by kill -9. */
function unmountAtExit(path: string): ChildProcess {
  const script = 'read -r _; umount --lazy "$1"';
  const shell = spawn('sh', ['-c', script, 'sh', path], { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  // Ignore a failure to start the shell, because the drill can continue without this cleanup.
  shell.on('error', () => {}).unref();
  return shell;
}

/** A file system that is mounted at `path`, and stored in `path.img`. */
export class Volume {
  readonly path: string;
  readonly fileSystem: FileSystem;
  private readonly image: string;
  private readonly cleaner: ChildProcess;
  private isMounted = false;
  private isClosed = false;
  private cutting: Promise<void> = Promise.resolve();

  private constructor(path: string, fileSystem: FileSystem) {
    this.path = path;
    this.fileSystem = fileSystem;
    this.image = `${path}.img`;
    this.cleaner = unmountAtExit(path);
  }

  static async create(path: string, fileSystem: FileSystem, bytes = volumeBytesMin): Promise<Volume> {
    await mkdir(path, { recursive: true });
    const volume = new Volume(path, fileSystem);
    try {
      await writeFile(volume.image, '', { flag: 'wx' });
      await truncate(volume.image, bytes);
      await run(`mkfs.${fileSystem}`, '-q', ...settings[fileSystem].make, volume.image);
      await volume.mount();
      return volume;
    } catch (error) {
      await volume.close();
      throw error;
    }
  }

  /** Drops everything that is only in the page cache, and mounts what remains. No process may be using the volume. */
  cutPower(): Promise<void> {
    if (this.isClosed) throw new Error('the volume is closed');
    this.cutting = this.replaceByCopy();
    return this.cutting;
  }

  /** Unmounts the volume. Its image stays. */
  async close(): Promise<void> {
    this.isClosed = true;
    // Wait for a `cutPower` that is still running, as after an abort. It would otherwise mount the volume again after
    // this unmount.
    await this.cutting.catch(() => {});
    if (this.isMounted) await this.unmount('--lazy');
    this.cleaner.kill();
  }

  private async replaceByCopy(): Promise<void> {
    const copy = `${this.image}.cut`;
    const device = basename(await run('findmnt', '--noheadings', '--output', 'SOURCE', '--mountpoint', this.path));
    const counters = (): Promise<string> => readFile(`/sys/block/${device}/stat`, 'utf8');
    // Repeat the copy if the device's I/O counters changed meanwhile. Such a copy could mix blocks from different
    // moments, which a real power cut cannot do.
    const copyAtRest = async (): Promise<true | undefined> => {
      const before = await counters();
      await run('cp', '--sparse=always', this.image, copy);
      return before === (await counters()) || undefined;
    };
    await waitFor(`${this.path} to stop writing`, copyAtRest, { timeoutMs: quietMsMax });
    await this.unmount();
    await rename(copy, this.image);
    await this.mount();
  }

  private async mount(): Promise<void> {
    await run('mount', '-t', this.fileSystem, '-o', settings[this.fileSystem].mount, this.image, this.path);
    this.isMounted = true;
  }

  private async unmount(...flags: string[]): Promise<void> {
    await run('umount', ...flags, this.path);
    this.isMounted = false;
  }
}

/** Why this process cannot mount a volume, or null. It tries one, because root in a container usually cannot either. */
export async function obstacleToVolumes(fileSystem: FileSystem = 'ext4'): Promise<string | null> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs root on Linux, to mount file systems';
  const directory = await mkdtemp(join(tmpdir(), 'kimberlite-volume-'));
  try {
    await (await Volume.create(join(directory, 'trial'), fileSystem)).close();
    return null;
  } catch (error) {
    return `it cannot mount ${fileSystem} here (${errorMessage(error)})`;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
