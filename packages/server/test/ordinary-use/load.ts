/** Makes the calls of one situation of the sweep, and counts those that fail. */
import { setTimeout as sleep } from 'node:timers/promises';
import { oracle as meter } from '../hunt/current-oracle.ts';

const MACHINES = [1, 2, 3, 4];
const getNowMs = () => meter.nowUs / 1_000;

/** With `isNoticed`, the outage's time and the calls begin once the client has lost its connection. */
async function beginOutage(store, { machine, ms, isPause, isNoticed }) {
  const others = MACHINES.filter((other) => other !== machine);
  const links = others.flatMap((other) => [
    [machine, other],
    [other, machine],
  ]);
  meter.applyFault(isPause ? { type: 'pause', member: machine } : { type: 'partition', links });
  if (isNoticed) await store.get('k', { timeout: '4s' }).catch(() => {});
  void sleep(ms).then(() => meter.applyFault(isPause ? { type: 'resume', member: machine } : { type: 'heal' }));
  await sleep(20);
}

/** Makes `calls` calls: all at once, through `callers` loops, or `perSecond`. */
async function makeCalls({ calls, callers = calls, perSecond }, call) {
  let next = 0;
  if (perSecond === undefined) {
    const loop = async () => {
      while (next < calls) await call(next++);
    };
    return Promise.all(Array.from({ length: callers }, loop));
  }
  const startMs = getNowMs();
  const started = [];
  for (; next < calls; await sleep(50))
    while (next < Math.min(calls, ((getNowMs() - startMs) * perSecond) / 1_000)) started.push(call(next++));
  return Promise.all(started);
}

/** Their timeout is too short for the load or the outage, so they are not counted. */
async function putImpatiently(store, timeout) {
  for (let count = 0; count < 20; count++)
    await Promise.all([sleep(100), store.put('beside', 'v', { timeout }).catch(() => {})]);
}

/** Makes a small put four times a second and takes a lock each second, with default timeouts. Returns how many fail. */
async function countFailuresBeside(store, seconds) {
  const takeLock = async (index) => (await store.lock(`lock/${index}`)).release();
  const results = [];
  for (let index = 0; index < 4 * seconds; index++) {
    await sleep(250);
    const calls = [store.put('beside', 'v'), ...(index % 4 === 0 ? [takeLock(index)] : [])];
    results.push(
      ...calls.map((call) =>
        call.then(
          () => 0,
          () => 1,
        ),
      ),
    );
  }
  return (await Promise.all(results)).reduce((sum, count) => sum + count);
}

export async function runLoad(stores, load) {
  const { calls, bytes = 10, isRead, timeout, impatientTimeout, besideSeconds, outage, isFirst } = load;
  const value = new Uint8Array(bytes);
  for (const store of isFirst ? [] : stores)
    for (let count = 0; count < 3; count++) await store.put('k', isRead ? value : 'v', { timeout: '20s' });
  await sleep(3_000);
  if (outage !== undefined) await beginOutage(stores[0], outage);
  const figures = { calls, failed: 0, unknown: 0 };
  const countFailure = ({ outcome }) => {
    figures.failed++;
    if (outcome === 'unknown') figures.unknown++;
  };
  const options = timeout === undefined ? {} : { timeout };
  const startMs = getNowMs();
  if (impatientTimeout !== undefined) void putImpatiently(stores[0], impatientTimeout);
  const beside = besideSeconds && countFailuresBeside(stores[0], besideSeconds);
  await makeCalls(load, (index) => {
    const store = stores[index % stores.length];
    return (isRead ? store.get('k', options) : store.put(`k${index % 20}`, value, options)).catch(countFailure);
  });
  return { ...figures, ms: Math.round(getNowMs() - startMs), 'failed beside': await beside };
}
