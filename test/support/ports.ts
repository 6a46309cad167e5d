import { freePort } from '../../packages/drill/src/rig/free-ports.ts';

export * from '../../packages/drill/src/rig/free-ports.ts';

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}
