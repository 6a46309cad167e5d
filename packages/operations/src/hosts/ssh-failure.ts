import { type CliFailure, fail } from '@kimberlite/tooling';
import { shellWord } from '../directory/shell-lines.ts';
import { lastLines } from './host.ts';

/** The exit code with which ssh reports its own failures. */
const sshFailed = 255;

/** Explains why a command did not start. */
export function sshFailure(name: string, code: number | null, stderr: string): CliFailure {
  const login = `\`ssh ${shellWord(name)}\``;
  const reason = lastLines(stderr) || 'the connection was closed';
  const refused = (problem: string, fix: string): CliFailure => fail('HostRefused', problem, fix);
  if (code !== sshFailed && code !== null) {
    return /sudo/.test(stderr)
      ? refused(
          `Cannot become root on ${name}: ${reason}`,
          'Log in as root, or allow sudo without a password: put `USER ALL=(ALL) NOPASSWD: ALL` into a file in /etc/sudoers.d.',
        )
      : refused(`${name} ran no command: ${reason}`, `Check that ${login} gives you a shell, and asks for no input.`);
  }
  if (/IDENTIFICATION HAS CHANGED|host key .* has changed/i.test(stderr)) {
    const remove = /ssh-keygen -f .* -R .*/.exec(stderr)?.[0] ?? 'ssh-keygen -R HOST';
    return refused(
      `The host key of ${name} has changed.`,
      `If you have reinstalled the host, remove the old key with \`${remove}\`, and accept the new one with ${login}. Otherwise another machine may be answering in its place.`,
    );
  }
  if (/Host key verification failed/.test(stderr))
    return refused(`The host key of ${name} is unknown.`, `Run ${login} once, check the fingerprint, and accept it.`);
  if (/Permission denied \(|Too many authentication failures/.test(stderr)) {
    return refused(
      `${name} refused the login: ${reason}`,
      `Make ${login} work without a prompt: add your key with \`ssh-add\`, or set User and IdentityFile in ~/.ssh/config.`,
    );
  }
  if (/bad configuration option|Bad owner or permissions|Unable to negotiate|invalid characters/i.test(stderr))
    return refused(`ssh cannot connect to ${name}: ${reason}`, `Correct your configuration, so that ${login} works.`);
  return fail(
    'HostUnreachable',
    `Cannot reach ${name}: ${reason}`,
    `Check that the host is up, and that ${login} works.`,
  );
}
