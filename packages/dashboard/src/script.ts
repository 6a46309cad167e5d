import { loginScript } from './login-script.ts';

/**
 * What the page does, as the text that goes into it. Plain DOM calls; everything shown is set as text, never as markup,
 * so that nothing a node says can become a script.
 */
export const script = `
'use strict';
const periodMs = 1000, timeoutMs = 2000;
const own = location.origin;
const byId = (id) => document.getElementById(id);
${loginScript}
/** Why nodes refused the token in this round, by admin URL. */
const refusals = new Map();

async function ask(adminUrl) {
  try {
    const response = await fetchStatus(adminUrl);
    const body = await response.json();
    if (response.status === 401 || response.status === 403) refusals.set(adminUrl, body.reason);
    return response.ok ? body : null;
  } catch {
    return null;
  }
}

const short = (hash) => hash ? hash.slice(0, 12) : '–';
const clock = (us) => us === null || us === undefined ? '–' : (us / 1000).toFixed(1) + ' ms';
const size = (bytes) => bytes >= 1048576 ? (bytes / 1048576).toFixed(1) + ' MiB' : Math.ceil(bytes / 1024) + ' KiB';

/** Replicas that stand at the same op must have the same hash there. One in quarantine is known to differ. */
function divergent(rows) {
  const seen = new Map();
  for (const row of rows) {
    if (!row || !row.stateHash || row.status === 'quarantined') continue;
    const before = seen.get(row.stateHashOp);
    if (before !== undefined && before !== row.stateHash) return row.stateHashOp;
    seen.set(row.stateHashOp, row.stateHash);
  }
  return null;
}

// A primary that lost the others goes on calling itself one, and a backup goes on waiting for it.
const fewer = 'less than a majority: writes wait, unless this browser cannot reach some running nodes';

/** An admin port is often closed to this browser while the node behind it works: that it is silent here says little. */
function withoutPrimary(rows, normal, quorum) {
  const latest = normal.sort((a, b) => b.view - a.view)[0];
  const answers = !latest || latest.primary === undefined || rows.some((row) => row && row.replica === latest.primary);
  if (answers) return ['bad', 'No primary: writes cannot commit.'];
  const silent = 'Replica ' + latest.primary + ' should be primary in view ' + latest.view + ', but does not answer this browser';
  if (normal.length < quorum) return ['wait', silent + '; ' + normal.length + ' of ' + rows.length + ' are normal, ' + fewer + '.'];
  return ['wait', silent + ': it is down, or its admin port cannot be reached from here.'];
}

/** Style and text of a replica's status. An isolated or lagging replica stays in the protocol's normal status. */
function condition({ status, health }) {
  if (status !== 'normal') return [status === 'quarantined' ? 'bad' : 'wait', status];
  if (health?.hasQuorum === false) return ['bad', 'no quorum'];
  return health?.isCaughtUp === false ? ['wait', 'catching up'] : ['good', status];
}

function summarize(rows, count) {
  const normal = rows.filter((row) => row && condition(row)[0] === 'good' && row.diskRoom !== 'none');
  const primary = rows.filter((row) => row?.status === 'normal' && row.role === 'primary').sort((a, b) => b.view - a.view)[0];
  const quorum = Math.floor(count / 2) + 1;
  const bad = divergent(rows);
  if (bad !== null) return ['bad', 'State hashes differ at op ' + bad + ': the diverged replica should be quarantined within seconds. If this persists, stop writing and check the logs.'];
  if (!primary || normal.some((row) => row.view > primary.view)) return withoutPrimary(rows, normal, quorum);
  // A version 1 primary gives no verdict.
  const writes = primary.health?.writes;
  if (writes?.problem) return ['bad', 'Writes cannot commit: ' + writes.problem + '.'];
  const canLose = writes ? Math.min(writes.canLose, Math.max(0, normal.length - quorum)) : normal.length - quorum;
  const more = canLose < 0 ? fewer : canLose === 0 ? 'writes will stop if another node fails' : canLose === 1 ? 'one more node can fail' : canLose + ' more nodes can fail';
  return [canLose <= 0 && count > 1 ? 'wait' : 'good', 'Replica ' + primary.replica + ' is primary in view ' + primary.view + '; ' + normal.length + ' of ' + count + ' are normal, ' + more + '.'];
}

function cell(row, label, text, kind, tag = 'td') {
  const element = document.createElement(tag);
  element.dataset.label = label;
  if (tag === 'th') element.scope = 'row';
  const inner = document.createElement('span');
  inner.textContent = text;
  if (kind) inner.className = kind;
  element.append(inner);
  row.append(element);
}

/** Leaves alone what is the same: nobody could mark and copy an address that is made anew every second. */
function renew(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  const { length } = old.children;
  if (length === 0 || length !== fresh.children.length) return old.replaceWith(fresh);
  [...fresh.children].forEach((child, i) => renew(old.children[i], child));
}

function drawWarnings(seats) {
  const list = byId('warnings').cloneNode(false);
  for (const { replica, row } of seats) {
    for (const { code, message } of row?.warnings ?? []) {
      list.appendChild(document.createElement('li')).textContent = 'Warning from replica ' + replica + ' (' + code + '): ' + message;
    }
  }
  renew(byId('warnings'), list);
}

function draw(seats, head) {
  drawWarnings(seats);
  const body = document.createElement('tbody');
  body.id = 'replicas';
  for (const { replica, member, row } of seats) {
    const line = document.createElement('tr');
    const address = (row && row.endpoint) || (member && member.endpoint) || '';
    cell(line, 'Replica', replica + (address ? ' · ' + address : ''), '', 'th');
    if (!row) {
      cell(line, 'Role', '–');
      cell(line, 'Status', refusals.has(member?.adminUrl) ? 'refused the token' : member && member.adminUrl ? 'not reachable from this browser' : 'admin address unknown', 'bad');
      for (const label of ['Reaches', 'View', 'Op', 'Commit', 'Behind', 'State hash', 'Clock', 'Disk', 'Version']) cell(line, label, '–');
    } else {
      cell(line, 'Role', row.role || '–', row.role === 'primary' ? condition(row)[0] : '');
      const [kind, text] = condition(row);
      cell(line, 'Status', text, kind);
      cell(line, 'Reaches', row.health ? row.health.contacts.join(', ') || 'none' : '–');
      cell(line, 'View', row.view);
      cell(line, 'Op', row.op);
      cell(line, 'Commit', row.commit);
      cell(line, 'Behind', Math.max(row.health?.lag ?? 0, head - row.commit));
      cell(line, 'State hash', short(row.stateHash) + ' @ ' + row.stateHashOp);
      cell(line, 'Clock', clock(row.clockOffsetUs));
      cell(line, 'Disk', row.diskRoom === 'none' ? 'full' : size(row.diskUsedBytes));
      cell(line, 'Version', row.version);
    }
    body.append(line);
  }
  renew(byId('replicas'), body);
}

/** By replica. An address that was learnt once is kept: the node that is asked may just have been restarted. */
const known = new Map();

/** The page may well be that of the node that was just lost: the others still know how the cluster is. */
async function askAnyone() {
  const mine = await ask(own);
  if (mine !== null || refusals.has(own)) return mine;
  const others = await Promise.all([...known.values()].map(({ adminUrl }) => adminUrl ? ask(adminUrl) : null));
  return others.find((row) => row && row.cluster === byId('cluster').textContent) || null;
}

function tell(kind, text) {
  const summary = byId('summary');
  summary.className = kind;
  // Only a change is announced to those who listen instead of looking.
  if (summary.textContent !== text) summary.textContent = text;
}

const timeNow = () => 'As of ' + new Date().toLocaleTimeString();

let seats = [];

async function look() {
  const mine = await askAnyone();
  if (mine === null) {
    tell('bad', 'No node answers this browser.');
    byId('seen').textContent = timeNow() + '.';
    seats = seats.map(({ replica, member }) => ({ replica, member, row: null }));
    return draw(seats, 0);
  }
  if (byId('cluster').textContent !== mine.cluster) byId('cluster').textContent = mine.cluster;
  for (const member of mine.members) if (member.adminUrl || !known.has(member.replica)) known.set(member.replica, member);
  const belonging = [...mine.voters, ...mine.standbys].sort((a, b) => a - b);
  seats = await Promise.all(belonging.map(async (replica) => {
    const member = known.get(replica);
    const row = replica === mine.replica ? mine : member && member.adminUrl ? await ask(member.adminUrl) : null;
    return { replica, member, row: row && row.cluster === mine.cluster ? row : null };
  }));
  draw(seats, Math.max(...seats.map(({ row }) => row ? row.commit : 0)));
  const voting = seats.filter(({ replica }) => mine.voters.includes(replica)).map(({ row }) => row);
  tell(...summarize(voting, voting.length));
  byId('seen').textContent = timeNow() + ', via replica ' + mine.replica + '.';
}

async function loop() {
  if (!document.hidden) {
    refusals.clear();
    byId('sign-out').hidden = token === null;
    byId('sign-out').onclick = signOut;
    await look();
    // One misconfigured node must not hide the others from a user who has a token.
    const needsToken = refusals.size > 0 && (token === null || seats.every(({ row }) => row === null));
    if (needsToken) return askForToken([...refusals.values()][0]).then(loop);
  }
  setTimeout(loop, periodMs);
}
void loop();
`;
