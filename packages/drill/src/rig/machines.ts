import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { writeAtomically } from '@kimberlite/tooling';
import { type Hit, type MachineFaults, preloadSource } from './preload.ts';

/**
 * Injects clock and disk faults into nodes. Only processes that are started with the variables from `environment()` are
 * affected.
 */
export class Machines {
  private readonly directory: string;
  private readonly inherited: NodeJS.ProcessEnv;

  /** `directory` is the cluster's: it holds the data directories `node-N`. */
  constructor(directory: string, inherited = process.env) {
    this.inherited = inherited;
    this.directory = directory;
    mkdirSync(resolve(directory, 'faults'), { recursive: true });
  }

  readonly environment = (replica: number): Readonly<Record<string, string>> => {
    const [faults, hits, preload] = [this.file(replica, 'json'), this.file(replica, 'hits'), this.file(replica, 'cjs')];
    if (!existsSync(faults)) this.set(replica, {});
    writeFileSync(preload, preloadSource({ faults, hits, dataDir: resolve(this.directory, `node-${replica}`) }));
    return { NODE_OPTIONS: `${this.inherited['NODE_OPTIONS'] ?? ''} --require ${JSON.stringify(preload)}`.trim() };
  };

  /** Replaces the node's faults. A running node notices within milliseconds. */
  set(replica: number, faults: MachineFaults): void {
    writeAtomically(this.file(replica, 'json'), JSON.stringify(faults), { sync: 'none' });
  }

  /** Returns a counter of the node's file system calls that meet the fault `hit` from now on. */
  meter(replica: number, hit: Hit): () => number {
    const total = (): number => readFileSync(this.file(replica, 'hits'), 'utf8').split(`${hit}\n`).length - 1;
    const start = total();
    return () => total() - start;
  }

  private file(replica: number, extension: string): string {
    return resolve(this.directory, 'faults', `node-${replica}.${extension}`);
  }
}
