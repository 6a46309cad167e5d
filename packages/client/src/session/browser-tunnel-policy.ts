export { ReconnectPolicy as TunnelPolicy } from './reconnect-policy.ts';
