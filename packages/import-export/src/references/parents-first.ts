/**
 * Orders the items `0` to `count - 1` so that each follows its parents. Items that lie on a cycle form one group, and
 * every other item is a group of its own. Items without parents keep their order.
 *
 * This is Tarjan's algorithm with an explicit stack, because a chain may be millions of rows long.
 */
export function* parentsFirst(count: number, parentsOf: (item: number) => readonly number[]): Generator<number[]> {
  const [unseen, grouped] = [0, 0xffff_ffff];
  /**
   * Tarjan's index and low-link of each item: when it was visited, and the earliest visit that is reachable from it.
   */
  const visits = new Uint32Array(count);
  const earliest = new Uint32Array(count);
  const ungrouped: number[] = [];
  const path: { readonly item: number; readonly parents: readonly number[]; next: number }[] = [];
  let visited = 0;
  const enter = (item: number): void => {
    visits[item] = earliest[item] = ++visited;
    ungrouped.push(item);
    path.push({ item, parents: parentsOf(item), next: 0 });
  };
  const reach = (item: number, visit = grouped): void => {
    earliest[item] = Math.min(earliest[item] ?? grouped, visit);
  };
  for (let root = 0; root < count; root++) {
    if (visits[root] === unseen) enter(root);
    for (let step = path.at(-1); step !== undefined; step = path.at(-1)) {
      const parent = step.parents[step.next++];
      if (parent !== undefined) {
        if (visits[parent] === unseen) enter(parent);
        else reach(step.item, visits[parent]);
        continue;
      }
      path.pop();
      const child = path.at(-1);
      if (child !== undefined) reach(child.item, earliest[step.item]);
      if (earliest[step.item] !== visits[step.item]) continue;
      const group = ungrouped.splice(ungrouped.lastIndexOf(step.item));
      for (const item of group) visits[item] = grouped;
      yield group;
    }
  }
}
