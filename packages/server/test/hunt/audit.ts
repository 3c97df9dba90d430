/** The checks after the faults: every member votes, serves, and holds everything that was acknowledged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { oracle } from './current-oracle.ts';
import { SERVICE_COUNT } from './hosts.ts';
import { expect, request } from './member-requests.ts';

const ALL_KEYS = { key: 'AA==', range_end: 'AA==' };
/** The audit's own registers, and those on which members need not agree. */
const UNCOMPARED_REGISTER = /^(audit|weak\/)/;
const WATCH_DELAY_MS = 200;

/** Throws what is still missing. Whatever time cannot repair is reported to the oracle instead. */
export async function audit(acknowledged) {
  const hosts = oracle.placedHosts;
  const registersByHost = [];
  for (const host of hosts) {
    await checkServes(host, hosts.length);
    await checkStore(host, acknowledged);
    registersByHost.push(await checkRegisters(host, acknowledged));
  }
  expect(new Set(registersByHost).size === 1, `the registers differ: ${registersByHost.join(' against ')}`);
  await checkStoresAgree(hosts);
  for (const { host, kind, isRunning } of oracle.pendingCalls) expect(!isRunning(), `a ${kind} at ${host} hangs`);
}

/** Every watch must deliver one last write, and all members must have the same keys at its revision. */
async function checkStoresAgree(hosts) {
  const { revision } = (await request(hosts[0], '/v3/kv/put', { key: btoa('audit') })).header;
  const ranges = await Promise.all(hosts.map((host) => request(host, '/v3/kv/range', { ...ALL_KEYS, revision })));
  if (new Set(ranges.map(({ kvs }) => JSON.stringify(kvs))).size > 1)
    oracle.fail('One history', `the members have different keys at revision ${revision}`);
  await sleep(WATCH_DELAY_MS);
  const services = Array.from({ length: SERVICE_COUNT }, (_, index) => index + 1);
  for (const watcher of [...services, ...hosts])
    expect(oracle.watchPositions[watcher] > Number(revision), `the watch of ${watcher} lags`);
}

async function checkServes(host, memberCount) {
  const { members } = await request(host, '/polder/status');
  const voters = members.filter(({ isLearner }) => !isLearner);
  expect(members.length === memberCount && voters.length === memberCount, `${host} lists ${JSON.stringify(members)}`);
  for (const path of ['/health', '/readyz', '/readyz/registers']) await request(host, path);
  await request(host, '/v3/kv/put', { key: btoa('audit'), value: btoa(host) });
  for (const level of ['strong', 'eventual'])
    await request(host, '/polder/registers/write', { key: `audit-${level}`, value: host, level, timeoutMs: 3_000 });
}

async function checkStore(host, acknowledgedSoFar) {
  // Operations that end during the read must not count.
  const acknowledged = structuredClone(acknowledgedSoFar);
  const { kvs } = await request(host, '/v3/kv/range', ALL_KEYS);
  const values = new Map(kvs.map(({ key, value = '' }) => [atob(key), atob(value)]));
  const list = JSON.parse(values.get('list') ?? '[]');
  const lost = [
    ...[...acknowledged.keys].filter((key) => !values.has(key)),
    ...acknowledged.listItems.filter((item) => !list.includes(item)),
  ];
  if (lost.length > 0) oracle.fail('No lost write', `${host} lacks ${lost.join(', ')}`);
  for (const item of list) oracle.onSeen('list', item);
  if (new Set(list).size < list.length) oracle.fail('At most once', `the list is ${list.join()}`);
  for (const [key, value] of values) {
    oracle.onSeen(key, value.trim());
    if (key.startsWith('done/') && value !== '1') oracle.fail('At most once', `${key} was committed ${value} times`);
    expect(!key.startsWith('leased/'), `the leased key ${key} still exists`);
  }
  for (const [key, count] of acknowledged.keyedJobs) {
    const numbers = JSON.parse(values.get(key) ?? '[]');
    if (numbers.some((number, index) => number !== index + 1))
      oracle.fail('Jobs keep their order', `the jobs of ${key} ran as ${numbers.join()}`);
    expect(numbers.length >= count, `only ${numbers.length} of the ${count} jobs of ${key} have run`);
  }
  for (const job of acknowledged.jobs) expect(values.has(`done/${job}`), `job ${job} has not run`);
}

/** Returns the registers on which all members must agree, as text. */
async function checkRegisters(host, acknowledged) {
  const { entries } = await request(host, '/polder/registers/range', { prefix: '', limit: 10_000 });
  const keys = new Set(entries.map(({ key }) => key));
  for (const key of acknowledged.registers) expect(keys.has(key), `${host} lacks the register ${key}`);
  const items = entries.flatMap(({ key, value }) => (key === 'siblings/set' ? JSON.parse(value) : []));
  for (const { key, value } of entries) oracle.onSeen(key, value);
  for (const item of items) oracle.onSeen('siblings/set', item);
  for (const item of acknowledged.siblings) expect(items.includes(item), `${host} lacks the sibling item ${item}`);
  const lines = entries.flatMap(({ key, value }) => (UNCOMPARED_REGISTER.test(key) ? [] : [`${key}=${value}`]));
  return lines.toSorted().join(' ');
}
