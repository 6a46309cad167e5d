import type { Lab } from './lab/lab.ts';

const ofFaults = `
nft list tables | grep kimberlite || true
ps -eo stat=,args= | grep ^T || true
systemctl list-units --all --plain --no-legend 'kimberlite-drill-fault*'
find /run -maxdepth 1 -name kimberlite-drill-fault
systemctl is-active kimberlite | grep -vx active || true`;

const ofDrills = `${ofFaults}
systemctl list-units --all --plain --no-legend 'kimberlite-drill*'
find /run /var/lib -maxdepth 1 -name 'kimberlite-drill*'
flock -n /run/kimberlite-lock/holder true || echo 'the lock'`;

const onAll = async (lab: Lab, script: string): Promise<string> =>
  (await Promise.all(lab.hosts.map((host) => host.run(script)))).join('');

/** The rules, stopped processes, units and files of faults, and nodes that do not run. Empty if there are none. */
export const faultLeftovers = (lab: Lab): Promise<string> => onAll(lab, ofFaults);

/** Also the lock, and what cleans up after a drill. */
export const drillLeftovers = (lab: Lab): Promise<string> => onAll(lab, ofDrills);
