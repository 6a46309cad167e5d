import { Session } from 'node:inspector/promises';

/** Counts the members of all objects that `root` reaches. Unlike `util.inspect`, it includes `#` members. */
export async function countMembers(root: object): Promise<number> {
  const inspector = new Session();
  inspector.connect();
  const holder = globalThis as { inspected?: unknown };
  const privateValues = async (object: object): Promise<unknown[]> => {
    const values: unknown[] = [];
    holder.inspected = [object, values];
    const remote = async (index: number) =>
      (await inspector.post('Runtime.evaluate', { expression: `inspected[${index}]` })).result.objectId;
    const found = await inspector.post('Runtime.getProperties', { objectId: await remote(0), ownProperties: true });
    await inspector.post('Runtime.callFunctionOn', {
      objectId: await remote(1),
      functionDeclaration: 'function (...values) { this.push(...values); }',
      arguments: (found.privateProperties ?? []).map(({ value }) => ({ objectId: value?.objectId })),
    });
    return values;
  };
  try {
    const objects = new Set([root]);
    let count = 0;
    for (const object of objects) {
      const isCollection = object instanceof Map || object instanceof Set;
      const members = isCollection ? [...object] : [...Object.values(object), ...(await privateValues(object))];
      count += members.length;
      for (const member of members) if (typeof member === 'object' && member !== null) objects.add(member);
    }
    return count;
  } finally {
    delete holder.inspected;
    inspector.disconnect();
  }
}
