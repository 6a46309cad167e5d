// The bare pipeline uses the same copies of ws and msgpackr as Kimberlite.
import { createRequire } from 'node:module';

const requireOf = (name) => createRequire(new URL(`../../packages/${name}/package.json`, import.meta.url));
const { Packr } = requireOf('wire')('msgpackr');

export const { WebSocket, WebSocketServer } = requireOf('node')('ws');
export const packr = new Packr({ useRecords: false });
