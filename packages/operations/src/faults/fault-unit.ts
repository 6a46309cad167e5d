import { randomUUID } from 'node:crypto';
import { fail, faultLeaseSeconds, faultSecondsMax, type ProcessFault } from '@kimberlite/tooling';
import { type Host, runChecked, type Session, script } from '../hosts/host.ts';
import { layout } from '../hosts/layout.ts';
import { table } from './firewall.ts';

// Each fault runs as a transient systemd unit. The unit injects the fault when the drill tells it to, and ends when the
// drill's heartbeats stop. However the unit ends, systemd kills its processes before it runs the undo script, so a
// fault cannot be injected after its own undo. The unit has a fixed name, so a later fault cannot start while an undo
// is running. All its files are in /run, which a reboot empties.

const unit = 'kimberlite-drill-fault.service';
const directory = '/run/kimberlite-drill-fault';
const node = layout.node.unit;

/**
 * The shell scripts of a fault. `strike` injects it, `undo` reverts it, and `count` prints numbers of dropped packets,
 * one per line.
 */
export interface FaultScripts {
  readonly strike: string;
  readonly count: string;
  readonly undo: string;
}

/**
 * Brings a node back, even if a watchdog has killed it while it was paused. `reset-failed` keeps the drill's restarts
 * from using up the unit's start limit.
 */
const revive = `systemctl kill --signal=CONT ${node}; systemctl reset-failed ${node}; systemctl start --no-block ${node}`;

const strikes: Readonly<Record<ProcessFault, string>> = {
  kill: `systemctl reset-failed ${node}; systemctl kill --kill-who=main --signal=KILL ${node}`,
  pause: `systemctl kill --signal=STOP ${node}`,
  stop: `systemctl stop ${node}`,
};

export const processScripts = (fault: ProcessFault): FaultScripts => ({
  strike: strikes[fault],
  count: '',
  undo: revive,
});

export const networkScripts = (rules: string): FaultScripts => ({
  strike: `cat <<'END' | nft -f /dev/stdin\n${rules}END`,
  count: `nft list table ${table} | sed -n 's/.*counter packets \\([0-9]*\\).*/\\1/p'`,
  undo: `nft delete table ${table}`,
});

const main = `
cd ${directory}
exec < in > out 2>&1
echo armed
while word=$(timeout ${faultLeaseSeconds} sh -c 'read -r word && echo "$word"'); do
  case $word in
    strike) : > struck; sh -e strike < /dev/null; echo struck ;;
    end) echo ended $(sh count); exit ;;
  esac
done`;

// The script that starts the fault's unit and relays lines between ssh and the unit. It uses named pipes, because
// SELinux keeps `systemd-run --pipe` from passing on ssh's pipes. It exits with the unit even if its own input stays
// open, as happens when the connection is dead.
const relay = `
exec 2>&1 3<&0
systemctl stop ${unit} 2> /dev/null || true
rm -rf ${directory}
mkdir -m 700 ${directory}
cd ${directory}
for name in id main strike count undo; do printf '%s\\n' "$1" > $name; shift; done
mkfifo in out
systemd-run --quiet --collect --unit=${unit} --description='Fault of kimberlite drill' \\
  -p RuntimeMaxSec=${faultSecondsMax} -p KillSignal=SIGKILL -p 'ExecStopPost=/bin/sh ${directory}/undo' /bin/sh -e ${directory}/main
cat <&3 > in &
timeout ${2 * faultSecondsMax} cat out || true
kill $! 2> /dev/null || true`;

/** Ends the fault only if it has this drill's id. A drill that was suspended may find another drill's fault there. */
const awaitUndo = `
grep -qsx "$1" ${directory}/id || exit 0
systemctl stop ${unit} 2> /dev/null || [ ! -e ${directory}/struck ]`;

const heartbeatMs = 1000;

/** One fault on one host. */
export class FaultUnit {
  private readonly id = randomUUID();
  private readonly host: Host;
  private readonly session: Session;
  private readonly lines: string[] = [];
  private readonly waiters = new Map<string, (line: string) => void>();

  /**
   * The fault is caused through `guarded`, which needs the cluster's lock. It is ended through `host`, which does not.
   */
  constructor(host: Host, guarded: Host, { strike, count, undo }: FaultScripts) {
    this.host = host;
    const afterwards = `if [ -e ${directory}/struck ]; then ${undo}; fi\nrm -rf ${directory}`;
    this.session = guarded.open(script(relay, this.id, main, strike, count, afterwards), (line) => {
      const waiter = this.waiters.get(line.split(' ', 1)[0] ?? '');
      if (waiter === undefined) this.lines.push(line);
      else waiter(line);
    });
    const heartbeats = setInterval(() => this.session.send('alive'), heartbeatMs);
    const limit = setTimeout(() => this.session.close(), (faultSecondsMax + faultLeaseSeconds) * 1000);
    void this.session.ended.then(() => {
      clearInterval(heartbeats);
      clearTimeout(limit);
    });
  }

  /**
   * Resolves once the unit is ready to inject the fault. Call it right after the constructor, or the unit's message may
   * be missed.
   */
  armed(): Promise<void> {
    return this.demand('armed', 'prepare');
  }

  strike(): Promise<void> {
    this.session.send('strike');
    return this.demand('struck', 'cause');
  }

  /** Resolves once the undo has run: to the number of dropped packets, or to null if the unit had ended by itself. */
  async end(): Promise<number | null> {
    this.session.send('end');
    const line = await this.next('ended');
    this.session.close();
    await runChecked(this.host, 'end the fault', script(awaitUndo, this.id));
    return line === null ? null : (line.match(/\d+/g) ?? []).map(Number).reduce((sum, count) => sum + count, 0);
  }

  /** The next line that begins with this word. Null if the session ends first. */
  private next(word: string): Promise<string | null> {
    const line = new Promise<string>((resolve) => this.waiters.set(word, resolve));
    return Promise.race([line, this.session.ended.then(() => null)]);
  }

  private async demand(word: string, verb: string): Promise<void> {
    if ((await this.next(word)) !== null) return;
    const reason = this.lines.join('\n') || 'the connection ended';
    throw fail('HostCommandFailed', `Could not ${verb} the fault on ${this.host.name}: ${reason}`);
  }
}
