// Records what the forum shows after each commit of React, and checks that it is one state of the database.

/**
 * Runs in the page before its script. React reports every commit to its developer tools, even one that is never
 * painted.
 */
export function recordRenders(): void {
  const userOf = (element) => {
    const [name, star] = element.querySelector('.user').textContent.split(' ');
    return { name, isSupporter: star !== undefined };
  };
  const memberOf = (element) => ({ count: Number(element.querySelector('b').textContent), ...userOf(element) });
  const postOf = (element) => ({
    id: Number(/^#(\d+)/.exec(element.querySelector('small').textContent)?.[1]) || null,
    title: element.querySelector('h3').textContent,
    body: element.querySelector('p').textContent,
    ...userOf(element),
  });
  const all = (part, items, read) =>
    document.querySelector(part) && [...document.querySelectorAll(`${part} ${items}`)].map(read);
  let clicked = '';
  addEventListener('click', ({ target }) => (clicked = target.textContent), true);
  window.renders = [];
  window.__REACT_DEVTOOLS_GLOBAL_HOOK__ = {
    supportsFiber: true,
    inject: () => 1,
    onCommitFiberRoot: () =>
      window.renders.push({
        feed: all('#feed', 'article', postOf),
        hasMore: document.querySelector('#feed button') !== null,
        found: all('#found', 'article', postOf),
        hasClickedSignOut: clicked === 'Sign out',
        text: document.querySelector('[type=search]').value,
        members: all('#members', 'li', memberOf),
        me: all('#me', '> p', memberOf)?.[0] ?? null,
      }),
  };
}

const committed = (posts) => (posts ?? []).filter(({ id }) => id !== null);
const newestId = (posts) => committed(posts)[0]?.id ?? 0;
const matches = ({ title, body }, text) => new RegExp(`\\b${text}`, 'i').test(`${title} ${body}`);

/** A part is null until it has loaded. The test deletes no post, and gives each its own title. */
const rules = {
  'a loaded part stays': (now, before) => ['feed', 'members'].every((part) => now[part] || !before[part]),
  'the feed has no gap': ({ feed }) => committed(feed).every(({ id }, i) => id === newestId(feed) - i),
  'the feed ends with the first post': ({ feed, hasMore }) => hasMore || committed(feed).length === newestId(feed),
  'no post appears twice': ({ feed }) => !feed || new Set(feed.map(({ title }) => title)).size === feed.length,
  'no post vanishes or becomes a draft again': ({ feed }, before) =>
    (before.feed ?? []).every(({ id, title }) => feed?.some((post) => post.title === title && (!id || post.id === id))),
  'the counts add up to the feed': ({ feed, members }) =>
    !feed ||
    !members ||
    members.reduce((sum, { count }) => sum + count, 0) === newestId(feed) + feed.length - committed(feed).length,
  'the account agrees with the members': ({ me, members }) =>
    !me || !members || members.some(({ name, count }) => name === me.name && count === me.count),
  'a user has one badge everywhere': ({ feed, found, me, members }) =>
    !members ||
    [feed ?? [], found ?? [], me ?? []]
      .flat()
      .every((user) => members.some(({ name, isSupporter }) => name === user.name && isSupporter === user.isSupporter)),
  'the search agrees with the feed': ({ feed, found, text }) =>
    !feed ||
    !found ||
    (found.every((post) => post.id <= newestId(feed) && matches(post, text)) &&
      committed(feed).every((post) => !matches(post, text) || found.some(({ id }) => id === post.id))),
};

/** Signing out removes all results in one render, because any of them may be private. */
const isSignOut = ({ feed, found, members, me, hasClickedSignOut }, before) =>
  hasClickedSignOut && before.me && !(feed || found || members || me);

/** Describes the first render that breaks a rule, or returns null. */
export function firstInconsistency(renders): string | null {
  for (const [i, now] of renders.entries()) {
    const before = isSignOut(now, renders[i - 1]) ? now : (renders[i - 1] ?? now);
    const broken = Object.keys(rules).filter((name) => !rules[name](now, before));
    if (broken.length > 0) return `render ${i} breaks "${broken.join('", "')}": ${JSON.stringify({ before, now })}`;
  }
  return null;
}
