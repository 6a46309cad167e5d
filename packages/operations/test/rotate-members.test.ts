import { expect, it } from 'vitest';
import type { DirectoryLogin } from '../src/directory/directory-login.ts';
import { surveyMembers } from '../src/rotate/members.ts';
import type { Asked } from '../src/sysdump/ask-node.ts';

it.each<[Asked, string]>([
  [{ problem: 'not served', status: 404 }, 'runs a release before 0.3.0'],
  [{ problem: 'the token is not accepted', status: 401 }, 'refused the request: the token is not accepted'],
  [{ problem: 'ETIMEDOUT' }, 'Let this machine reach its admin port'],
  [{ value: { cluster: 'c', replica: 0 } }, 'where another node answers'],
  [{ value: null }, 'where another node answers'],
])('a member that answers %j is a problem', async (asked, problem) => {
  const replicas = [{ replica: 1, reachable: true, adminUrl: 'https://db-1.example:7022' }];
  const login = { status: async () => ({ cluster: 'c', replicas }), ask: async () => asked };
  const survey = await surveyMembers(login as unknown as DirectoryLogin);
  expect(survey).toMatchObject({ members: [], problems: [expect.stringContaining(problem)] });
  expect(survey.problems[0]).toContain('Replica 1 (db-1.example)');
});
