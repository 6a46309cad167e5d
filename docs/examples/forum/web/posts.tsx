import { skip } from 'kimberlite/react';
import { memo, type SyntheticEvent, useState } from 'react';
import { type client, useList, useMutation, useQuery } from './client.js';

type PostRow = Awaited<ReturnType<typeof client.api.search>>[number];
type UserRow = Awaited<ReturnType<typeof client.api.mostActive>>[number];

export const User = ({ username, isSupporter }: Omit<UserRow, 'postCount'>) => (
  <span className="user">
    {username}
    {isSupporter && <span title="Supporter"> ★</span>}
  </span>
);

// The rows of an unchanged page stay the same objects, so `memo` skips them.
const Post = memo(({ post }: { post: PostRow }) => (
  <article aria-busy={post.id < 0}>
    <h3>{post.title}</h3>
    <p>{post.body}</p>
    <User username={post['user.username']} isSupporter={post['user.isSupporter']} />{' '}
    <small>{post.id < 0 ? 'Sending…' : `#${post.id} · ${post.createdAt.toLocaleString()}`}</small>
  </article>
));

export function Feed() {
  const { status, rows, error, hasMore, isLoadingMore, loadMore } = useList('feed', {}, { pageSize: 5 });
  if (status === 'loading') return <p>Loading…</p>;
  if (error) return <p role="alert">{error.message}</p>;
  return (
    <section id="feed">
      <h2>{rows.length === 0 ? 'No posts yet' : 'Latest posts'}</h2>
      {rows.map((post) => (
        <Post key={post.id} post={post} />
      ))}
      {hasMore && (
        <button type="button" disabled={isLoadingMore} onClick={() => loadMore()}>
          Older posts
        </button>
      )}
    </section>
  );
}

export function Search() {
  const [text, setText] = useState('');
  const { value, error } = useQuery('search', text.trim() === '' ? skip : { text });
  return (
    <section>
      <input
        type="search"
        aria-label="Search"
        placeholder="Search"
        maxLength={60}
        value={text}
        onChange={({ target }) => setText(target.value)}
      />
      {error && <p role="alert">{error.message}</p>}
      {value && (
        <div id="found">
          {value.length === 0 ? 'Nothing found.' : value.map((post) => <Post key={post.id} post={post} />)}
        </div>
      )}
    </section>
  );
}

export function NewPost({ me }: { me: UserRow }) {
  const [problem, setProblem] = useState('');
  const post = useMutation('post', {
    // The page shows all three changes at once, until the cluster's results replace them.
    optimistic: (local, { title, body }) => {
      const draft = { title, body, 'user.username': me.username, 'user.isSupporter': me.isSupporter };
      const counted = (user: UserRow) =>
        user.username === me.username ? { ...user, postCount: user.postCount + 1 } : user;
      // A draft has a negative id.
      local.updateList('feed', (rows) => [{ id: -1 - rows.length, createdAt: new Date(), ...draft }, ...rows]);
      local.update('mostActive', (users) => users.map(counted).sort((a, b) => b.postCount - a.postCount));
      local.update('me', (user) => user && counted(user));
    },
  });

  // It does not wait for the call, so the user can write the next post while offline.
  function submit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    event.currentTarget.reset();
    const input = { title: String(form.get('title')), body: String(form.get('body')) };
    const report = (reason: string) => setProblem(`Could not post “${input.title}: ${input.body}”: ${reason}`);
    setProblem('');
    post(input).then(
      (outcome) => outcome.ok || report('sign in again'),
      (error: Error) => report(error.message),
    );
  }

  return (
    <form onSubmit={submit}>
      <input name="title" aria-label="Title" placeholder="Title" maxLength={120} autoComplete="off" required />
      <textarea name="body" aria-label="Text" placeholder="Write @name to notify a member" maxLength={5000} rows={3} />
      {problem && <p role="alert">{problem}</p>}
      <button type="submit">Post</button>
    </form>
  );
}
