import type { Endpoints, TenantCustody } from '@kimberlite/tooling';
import { shellWord } from '../directory/shell-lines.ts';
import { type Host, runChecked, script } from '../hosts/host.ts';
import { layout } from '../hosts/layout.ts';

// Makes the hosts delete a drill's temporary tenant if the drill dies, because the tenant would otherwise run the
// application's timers forever. Each host keeps one file per tenant as a countdown. A transient systemd unit appends a
// byte at every tick, a live drill keeps emptying the file, and the tenant is deleted once the file is long enough. The
// last ticks count only while the host reaches the cluster, because an isolated host cannot tell whether the drill is
// alive.

const unit = 'kimberlite-drill-cleanup.service';
/**
 * The directory with each drill tenant's countdown file. It survives a reboot of all hosts, after which the next drill
 * resumes the countdown.
 */
const tenants = '/var/lib/kimberlite-drill';
/** The directory with the cleanup unit's token and script. It is deleted when the unit ends. */
const runtime = '/run/kimberlite-drill-cleanup';

const tickSeconds = 15;
const quietTicks = 2;
const abandonedTicks = 5;
const renewMs = 10_000;
/** The longest life of the unit. Its token has expired by then. */
const unitSecondsMax = 2 * 3600;

const sweep = `
. ${runtime}/env
while sleep ${tickSeconds}; set -- ${tenants}/*; [ -e "$1" ]; do
  for file; do
    id=\${file##*/}
    ticks=$(stat -c %s "$file") || continue
    if [ "$ticks" -ge ${quietTicks} ]; then
      found=$(${layout.command} query --json '{"tenantId":0,"table":"$tenants","where":{"tenantId":'$id'}}') || continue
      case $found in *'"drill '$id'"'*) ;; *) rm -f "$file"; continue ;; esac
    fi
    truncate -c -s +1 "$file"
    [ "$(stat -c %s "$file")" -ge ${abandonedTicks} ] || continue
    echo "deleting tenant $id, whose drill has died"
    ${layout.command} exec '{"type":"DeleteTenant","tenantId":'$id'}' && rm -f "$file"
  done
done
rmdir ${tenants} || true`;

const renew = `
umask 077
mkdir -p ${tenants} ${runtime}
cd ${runtime}
put() { cat > new.$$; mv new.$$ "$1"; }
read -r token
printf '%s' "$token" | put token
put ca
for name in sweep env; do printf '%s\\n' "$1" | put $name; shift; done
for id; do : > ${tenants}/$id; done
systemctl is-active --quiet ${unit} ||
  systemd-run --quiet --collect --unit=${unit} --description='Clean-up after kimberlite drill' \\
    -p RuntimeMaxSec=${unitSecondsMax} -p 'ExecStopPost=/bin/rm -rf ${runtime}' /bin/sh ${runtime}/sweep`;

const forget = `
rm -f ${tenants}/$1
if rmdir ${tenants} 2> /dev/null; then systemctl stop ${unit}; fi`;

/**
 * Runs one host's commands in order. Otherwise a late renewal could recreate the countdown file of a tenant that the
 * drill has decided to keep, and the host would delete that tenant.
 */
class Keeper {
  pending = 0;
  private readonly host: Host;
  private last: Promise<unknown> = Promise.resolve();

  constructor(host: Host) {
    this.host = host;
  }

  run(command: readonly string[], input = ''): Promise<unknown> {
    this.pending += 1;
    const done = this.last.then(() => runChecked(this.host, "register the drill's tenant", command, { input }));
    this.last = done.catch(() => {}).then(() => (this.pending -= 1));
    return done;
  }
}

export class HostCustody implements TenantCustody {
  private readonly keepers: readonly Keeper[];
  private readonly endpoints: Endpoints;
  private readonly tenantIds = new Set<number>();
  private readonly timer = setInterval(() => {
    const idle = this.tenantIds.size === 0 ? [] : this.keepers.filter(({ pending }) => pending === 0);
    void Promise.allSettled(idle.map((keeper) => this.renew(keeper)));
  }, renewMs);

  /** `endpoints` are the nodes as the hosts reach them. */
  constructor(hosts: readonly Host[], endpoints: Endpoints) {
    this.keepers = hosts.map((host) => new Keeper(host));
    this.endpoints = endpoints;
  }

  async add(tenantId: number): Promise<void> {
    this.tenantIds.add(tenantId);
    // Retry once, because an earlier drill's unit may be removing its files at this moment.
    await Promise.all(this.keepers.map((keeper) => this.renew(keeper).catch(() => this.renew(keeper))));
  }

  async release(tenantId: number): Promise<void> {
    this.tenantIds.delete(tenantId);
    await Promise.allSettled(this.keepers.map((keeper) => keeper.run(script(forget, String(tenantId)))));
  }

  /** Stops the renewals. The hosts then delete each tenant that was not released. */
  close(): void {
    clearInterval(this.timer);
  }

  private async renew(keeper: Keeper): Promise<void> {
    const { urls, token, tls } = this.endpoints;
    const variables = [
      `KIMBERLITE_ENDPOINTS=${shellWord(urls.join())}`,
      ...(token === undefined ? [] : [`KIMBERLITE_TOKEN_FILE=${runtime}/token`]),
      ...(tls?.ca === undefined ? [] : [`KIMBERLITE_CA=${runtime}/ca`]),
    ];
    const command = script(renew, sweep, `export ${variables.join(' ')}`, ...[...this.tenantIds].map(String));
    await keeper.run(command, `${token?.() ?? ''}\n${tls?.ca?.() ?? ''}`);
  }
}
