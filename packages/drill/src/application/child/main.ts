// The process that runs a workload module.
import { loadModule } from '@kimberlite/node';
import { type DrillSide, monotonicMs, openChannel, type Settings, type WorkloadSide } from '../channel.ts';
import type { Drill } from './context.ts';
import { fault, guardProcess } from './faults.ts';
import { LoadedWorkload } from './loaded-workload.ts';

const settings = JSON.parse(process.argv.pop() ?? '') as Settings;
const onLoaded = guardProcess(settings);
let workload: LoadedWorkload;

const ask = openChannel<DrillSide>(process as Required<NodeJS.Process>, {
  async load() {
    const loaded = await loadModule(settings.file, 'the workload').catch((error: Error) => fault(error.message));
    onLoaded(loaded.files);
    workload = new LoadedWorkload(drill, settings.file, loaded);
    return workload.outline();
  },
  setUp: (isScratch) => workload.setUp(isScratch),
  startUsers: (count, seed) => workload.startUsers(count, seed),
  run: () => workload.run(),
  stopUsers: () => workload.stopUsers(),
  checkEnd: () => workload.checkEnd(),
  checkOnce: () => workload.checkOnce(),
} satisfies WorkloadSide);

const drill: Drill = {
  ask,
  record: (event) => void ask('record', event),
  now: () => monotonicMs() - settings.originMs,
  hangMs: settings.hangMs,
};
