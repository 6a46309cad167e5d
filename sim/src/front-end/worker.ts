// The worker thread of `runners.ts`: it receives one seed at a time and returns the run's report.
import { parentPort, workerData } from 'node:worker_threads';
import { type CampaignOptions, executeRun } from '../index.ts';
import { platformHasher } from './platform-hasher.ts';

const options: CampaignOptions = workerData;
parentPort?.on('message', (seed: number) => parentPort?.postMessage(executeRun(seed, options, platformHasher)));
