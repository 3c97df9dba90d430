import { compareWithNode } from './compare.ts';

const prelude = `
  import os from 'node:os';
  import hooks from 'node:perf_hooks';
  import { setTimeout as sleep } from 'node:timers/promises';
  import v8 from 'node:v8';
  const shapeOf = (value) => Object.entries(value).map(([name, field]) => name + ':' + typeof field).sort().join();`;

compareWithNode(
  {
    'the performance API stores mark and measure entries, and notifies observers asynchronously': `
      const summarize = (entries) => entries.map(({ entryType, name, startTime, duration, detail }) => [entryType, name, startTime, duration, detail].join()).join(' ');
      performance.mark('b', { startTime: 9, detail: 'late' });
      const observer = new PerformanceObserver((list, self) => console.log(summarize(list.getEntries()), self === observer));
      observer.observe({ type: 'mark', buffered: true });
      observer.observe({ type: 'measure' });
      console.log(performance.mark('a', { startTime: 2 }) instanceof PerformanceMark);
      performance.measure('m', 'a', 'b');
      performance.measure('n', { start: 3, duration: 4 });
      performance.measure('o', { end: 'b', duration: 4 });
      try { performance.measure('p', 'missing'); } catch ({ name }) { console.log(name); }
      await sleep(20);
      performance.mark('c', { startTime: 1 });
      console.log(summarize(observer.takeRecords()), summarize(performance.getEntriesByName('m')));
      observer.disconnect();
      performance.clearMarks('a');
      performance.clearMeasures();
      console.log(summarize(performance.getEntries()));
      performance.clearMarks();`,
    'timerify reports calls': `
      const histogram = hooks.createHistogram();
      const observer = new PerformanceObserver((list) => console.log(list.getEntries().map(({ name, detail }) => name + detail)));
      observer.observe({ entryTypes: ['function'] });
      console.log(await performance.timerify(async function wait(ms) { return sleep(ms, 'done'); }, { histogram })(5), histogram.count, histogram.min > 3e6);
      await sleep(20);
      observer.disconnect();`,
    'the delay of the event loop is sampled while the monitor is enabled': `
      const monitor = hooks.monitorEventLoopDelay({ resolution: 5 });
      console.log(monitor.mean, monitor.enable(), monitor.enable());
      while (monitor.count < 3) await sleep(10);
      console.log(monitor.disable(), monitor.disable(), monitor.percentile(99) > 4e6);
      monitor.reset();
      await sleep(20);
      console.log(monitor.count, shapeOf(performance.eventLoopUtilization(performance.eventLoopUtilization())));`,
    'a tracing channel publishes call events and binds an AsyncLocalStorage': `
      const { default: channels } = await import('node:diagnostics_channel');
      const { AsyncLocalStorage } = await import('node:async_hooks');
      const [tracing, store] = [channels.tracingChannel('work'), new AsyncLocalStorage()];
      const handlers = Object.fromEntries(['start', 'end', 'asyncEnd', 'error'].map((event) => [event, (message, name) => console.log(name, message.result, store.getStore())]));
      console.log(tracing.hasSubscribers, tracing.start instanceof channels.Channel);
      tracing.subscribe(handlers);
      tracing.start.bindStore(store, ({ id }) => id);
      console.log(await tracing.tracePromise(async (n) => n + store.getStore(), { id: 5 }, null, 1));
      console.log(tracing.unsubscribe(handlers), channels.hasSubscribers('tracing:work:start'), tracing.start.unbindStore(store), tracing.hasSubscribers);`,
    'channels and bounded channels bind their stores for a scope': `
      const { BoundedChannel, boundedChannel, channel } = await import('node:diagnostics_channel');
      const { AsyncLocalStorage } = await import('node:async_hooks');
      const store = new AsyncLocalStorage();
      const report = (_, name) => console.log(name, store.getStore());
      const [start, bounded] = [channel('tracing:scope:start'), boundedChannel('scope')];
      bounded.subscribe({ start: report, end: report });
      start.bindStore(store, ({ id }) => id);
      console.log(bounded instanceof BoundedChannel, new BoundedChannel('scope').start === start, boundedChannel(bounded).hasSubscribers);
      for (const open of [() => start.withStoreScope({ id: 1 }), () => bounded.withScope({ id: 2 })]) {
        using scope = open();
        setTimeout(report, 1, null, 'timer');
      }
      for (const run of [start.runStores.bind(start), bounded.run.bind(bounded)]) console.log(run({ id: 3 }, (n) => n + store.getStore(), null, 1), store.getStore());`,
    'an AsyncLocalStorage has a default value, and scopes that last across timers': `
      const { AsyncLocalStorage } = await import('node:async_hooks');
      const store = new AsyncLocalStorage({ name: 'user', defaultValue: 'nobody' });
      const other = sleep(1).then(() => console.log(store.name, store.getStore()));
      {
        using scope = store.withScope('ann');
        await other;
        await sleep(1);
        console.log(store.getStore());
      }
      console.log(store.getStore());`,
    'an async hook can leave out promises': `
      const { createHook } = await import('node:async_hooks');
      for (const trackPromises of [true, false]) {
        const types = [];
        const hook = createHook({ init: (_, type) => types.push(type), trackPromises }).enable();
        Promise.resolve();
        hook.disable();
        console.log(types);
      }`,
    'v8, os and process statistics have the same fields as in Node': `
      for (const value of [v8.getHeapStatistics(), v8.getHeapSpaceStatistics()[0], v8.getHeapCodeStatistics(), process.resourceUsage(), process.memoryUsage()]) console.log(shapeOf(value));
      console.log([os.uptime(), os.version(), os.machine(), os.getPriority(), process.availableMemory(), process.getActiveResourcesInfo()].map((value) => typeof value));
      const { header, sharedObjects } = process.report.getReport();
      console.log(header.nodejsVersion, header.cwd === process.cwd(), header.processId === process.pid, Array.isArray(sharedObjects));
      console.log(v8.deserialize(v8.serialize(new Map([[1n, new Date(0)]]))), v8.startupSnapshot.isBuildingSnapshot());`,
  },
  { prelude },
);
