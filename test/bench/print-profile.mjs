import { basename } from 'node:path';

const add = (map, key, us) => map.set(key, (map.get(key) ?? 0) + us);

function nameOf({ functionName, url, lineNumber }) {
  return `${functionName || '(anonymous)'}${url === '' ? '' : ` ${basename(url)}:${lineNumber + 1}`}`;
}

function packageOf({ functionName, url }) {
  if (url === '') return functionName;
  if (url.startsWith('node:')) return 'node itself';
  const own = /packages\/([a-z]+)\//.exec(url);
  if (own !== null) return `@kimberlite/${own[1]}`;
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(url)?.[1] ?? url;
}

/** Prints the `top` functions and the packages of a CPU profile. With `within`, only that function and the collector count. */
export function printProfile(title, { nodes, samples, timeDeltas }, { top, within }) {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const [sampled, own, withCallees, packages] = [new Map(), new Map(), new Map(), new Map()];
  samples.forEach((id, i) => add(sampled, id, timeDeltas[i] ?? 0));

  function visit({ id, callFrame, children = [] }, callers, isInside) {
    const name = nameOf(callFrame);
    const counts = isInside || callFrame.functionName === within || name === '(garbage collector)';
    let us = counts ? (sampled.get(id) ?? 0) : 0;
    add(own, name, us);
    add(packages, packageOf(callFrame), us);
    for (const child of children) us += visit(byId.get(child), [...callers, name], counts);
    if (counts && !callers.includes(name)) add(withCallees, name, us);
    return us;
  }
  const totalUs = visit(nodes[0], [], within === undefined);

  const largest = (times, count) =>
    [...times]
      .filter(([, us]) => us > 0)
      .sort((a, b) => b[1] - a[1])
      .slice(0, count)
      .map(([name, us]) => `  ${((100 * us) / totalUs).toFixed(1).padStart(5)} %  ${name}`);
  const lines = [
    `\n${title}: ${(totalUs / 1e6).toFixed(1)} s sampled`,
    ...largest(own, top),
    '  with callees:',
    ...largest(withCallees, 2 * top),
    '  by package:',
    ...largest(packages, 14),
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
}
