export { type DrillHostsOptions, managesHosts, openDrillHosts } from './drill-hosts.ts';
