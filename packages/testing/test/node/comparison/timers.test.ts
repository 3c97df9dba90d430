import { compareWithNode } from './compare.ts';

const prelude = `
  import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
  import { EventEmitter, once } from 'node:events';
  import fs from 'node:fs';
  import timers from 'node:timers';
  import timersPromises, { setTimeout as sleep } from 'node:timers/promises';
  import { promisify } from 'node:util';
  import zlib from 'node:zlib';
  const { log } = console;
  const logOutcome = async (act) => { try { log(await act()); } catch (e) { log(e.name, e.code); } };
  const storage = new AsyncLocalStorage();
`;

/** APIs that schedule an asynchronous callback. Each calls `done` once. */
const ASYNC_APIS = {
  setTimeout: 'setTimeout(done, 1)',
  setInterval: '{ const timer = setInterval(() => done(clearInterval(timer)), 1); }',
  setImmediate: 'setImmediate(done)',
  nextTick: 'process.nextTick(done)',
  queueMicrotask: 'queueMicrotask(done)',
  'a timer promise': 'sleep(1).then(done)',
  'AbortSignal.timeout': '{ AbortSignal.timeout(1).onabort = done; setTimeout(() => {}, 20); }',
  'an fs callback': `fs.writeFile('a', '', done)`,
  'a failed fs call': `fs.stat('none', done)`,
  'an fs promise': `fs.promises.readdir('.').then(done)`,
  'a file stream': `fs.createWriteStream('a').end('a').on('close', done)`,
  compression: `zlib.gzip('a', done)`,
};

compareWithNode(
  {
    ...Object.fromEntries(
      Object.entries(ASYNC_APIS).map(([name, start]) => [
        `AsyncLocalStorage preserves the store of each caller across ${name}`,
        `const readStore = (id) => new Promise((resolve) => storage.run(id, (done) => ${start}, () => resolve(storage.getStore())));
         log(await Promise.all([readStore(1), readStore(2)]), storage.getStore());`,
      ]),
    ),
    'a timer that is set outside storage.run has no store': `
      setTimeout(() => log(storage.getStore()), 3);
      storage.run(1, () => setTimeout(() => storage.exit(() => setTimeout(() => log(storage.getStore()), 1)), 1));`,
    'a bound function and a snapshot keep their store': `
      const [bound, snapshot] = storage.run(1, () => [AsyncResource.bind(() => storage.getStore()), AsyncLocalStorage.snapshot()]);
      await sleep(1);
      log(bound(), snapshot(() => storage.getStore()));`,
    'enterWith in one timer does not leak into the next': `
      setTimeout(() => storage.enterWith('first'), 1);
      setTimeout(() => log(storage.getStore()), 1);`,
    'timers fire in deadline order': `
      setTimeout(() => log('late'), 20);
      setTimeout((...words) => log(words), 1, 'early', 2);`,
    'timers with equal delays fire in creation order, with microtasks in between': `
      for (const n of [1, 2, 3]) setTimeout(() => { log(n); Promise.resolve().then(() => log('then')); process.nextTick(log, 'tick'); }, 2);`,
    'immediates fire in order, and nested ones last': `
      setImmediate(() => { log(1); setImmediate(log, 3); process.nextTick(log, 'tick'); });
      setImmediate(log, 2);`,
    'an immediate fires before a timer when both are set in an fs callback': `
      fs.stat('.', () => { setTimeout(log, 0, 'timer'); setImmediate(log, 'immediate'); });`,
    'invalid delays count as one millisecond': `
      for (const ms of [0, -1, NaN, undefined, null, 'soon', '1']) setTimeout(log, ms, ms);
      setTimeout(log, 30, 'last');`,
    'a cleared timer does not fire': `
      clearTimeout(setTimeout(log, 1, 'timeout'));
      clearInterval(setTimeout(log, 1, 'other name'));
      clearImmediate(setImmediate(log, 'immediate'));
      for (const nothing of [undefined, null, {}, 0]) clearTimeout(nothing);
      setTimeout(log, 2, 'kept');`,
    'a timer can be cleared by its numeric ID': `
      const set = [1, 2, 3].map((n) => setTimeout(log, 1, n));
      log(typeof +set[0], +set[0] === +set[0], +set[0] === +set[1]);
      clearTimeout(+set[0]);
      clearTimeout(String(set[1]));`,
    'a timer can clear another timer that is due at the same time': `
      setTimeout(() => log(clearTimeout(second)), 1);
      const second = setTimeout(log, 1, 'second');`,
    'a callback is called with `this` set to its timer': `
      let count = 0;
      const timer = setInterval(function () { log(this === timer); if (++count === 2) clearInterval(this); }, 1);`,
    'refresh() restarts an expired timer, but not a cleared one': `
      let count = 0;
      const timer = setTimeout(() => { log('expired'); if (++count < 2) setImmediate(() => timer.refresh()); }, 1);
      const cleared = setTimeout(log, 1, 'cleared');
      clearTimeout(cleared);
      cleared.refresh();`,
    'timers support ref, unref and hasRef': `
      const timer = setTimeout(() => {}, 1);
      log(timer.hasRef(), timer.unref() === timer, timer.hasRef(), timer.ref().hasRef(), timer.constructor.name, setImmediate(() => {}).constructor.name);`,
    'timers can be disposed of': `
      setTimeout(log, 1, 'timeout')[Symbol.dispose]();
      setImmediate(log, 'immediate')[Symbol.dispose]();
      log('done');`,
    'timers reject a callback that is not a function': `for (const set of [setTimeout, setInterval, setImmediate]) await logOutcome(() => set('text', 1));`,
    'node:timers exports the same functions as the globals': `
      log(timers.setTimeout === setTimeout, timers.promises.setTimeout === sleep, promisify(setTimeout) === sleep);`,
    'timers/promises resolves with the given value': `log(await sleep(1, 'a'), await timersPromises.setImmediate('b'), await timersPromises.scheduler.wait(1));`,
    'timers/promises validates its arguments': `
      for (const options of [1, { signal: 1 }, { ref: 1 }, { signal: AbortSignal.abort() }]) await logOutcome(() => sleep(1, 0, options));`,
    'the setInterval async iterator stops when its signal aborts': `
      const controller = new AbortController();
      await logOutcome(async () => { for await (const value of timersPromises.setInterval(20, 'tick', controller)) { log(value); controller.abort(); } });`,
    'AbortSignal.any works with AbortSignal.timeout': `
      const signal = AbortSignal.any([new AbortController().signal, AbortSignal.timeout(1)]);
      await logOutcome(() => sleep(2_000, 0, { signal }));
      log(signal.reason.name, signal instanceof AbortSignal);`,
    'events.once rejects when its signal aborts': `
      const keepAliveTimer = setTimeout(() => {}, 2_000);
      await logOutcome(() => once(new EventEmitter(), 'never', { signal: AbortSignal.timeout(1) }));
      clearTimeout(keepAliveTimer);`,
    'all clocks advance': `
      const before = [Date.now(), performance.now(), process.hrtime.bigint(), process.uptime(), process.hrtime()];
      await sleep(5);
      log(Date.now() > before[0], performance.now() > before[1], process.hrtime.bigint() > before[2], process.uptime() > before[3], process.hrtime(before[4]).length);
      log(Math.abs(performance.timeOrigin + performance.now() - Date.now()) < 1_000);`,
    'Date supports subclassing, static methods and cloning': `
      class Moment extends Date {}
      log(new Date(0), typeof Date(), new Moment() instanceof Moment, Date.UTC(2020, 1), Date.name, structuredClone(new Date(5)) instanceof Date);
      log(Math.abs(new Moment() - Date.now()) < 1_000);`,
  },
  { prelude },
);
