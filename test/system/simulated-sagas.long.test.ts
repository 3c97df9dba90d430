/** Jobs with an embedded member in the simulator: where crashes hit them, and what their stories keep. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { root } from '@polder/test-support/tree';
import {
  check,
  crash,
  formatStory,
  investigate,
  narrateRun,
  play,
  program,
  record,
  replay,
  scenario,
  seconds,
} from '@polder/testing';
import { describe, expect, test } from 'vitest';

const PROLOGUE = `
  import { inProcess } from '@polder/client';
  import { startMember } from '@polder/server';
  const member = await startMember({ dataDirectory: 'data' });
  const store = inProcess(member);
  const orders = store.queue('orders');
  const call = async (path) => void (await fetch('http://partner' + path));
  const options = { ttl: '1s', retry: () => '1ms', attempts: 50 };`;
const PARTNER = `
  import { createServer } from 'node:http';
  const calls = [];
  globalThis.polder.expose(() => ({ calls }));
  createServer(({ url }, response) => response.end(void calls.push(url))).listen(80);`;

function loadService(source: string, options = {}) {
  const folder = temporaryDirectory();
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'main.mjs'), PROLOGUE + source);
  writeFileSync(join(folder, 'partner.mjs'), PARTNER);
  const hosts = { partner: { file: join(folder, 'partner.mjs'), reliable: true } };
  return program(join(folder, 'main.mjs'), { members: 1, hosts, operation: () => null, ...options });
}

/** Returns the story of a run that fails with `sentence` when the service calls `/end`. */
async function tell(source: string, sentence: string): Promise<string> {
  const holds = (_, { partner }) => partner?.calls.includes('/end') !== true || sentence;
  const replicas = await loadService(source, { always: [{ name: 'Books', holds }] });
  const { story } = await narrateRun(scenario({ replicas, faultPhaseUs: seconds(30) }), 1);
  return formatStory(story, { members: 2, widthColumns: 2_000 });
}

describe('crash()', () => {
  const SERVICE = `
    setInterval(() => orders.add(null).catch(() => {}), 300);
    store.schedule('report', () => call('/report'), { every: '500ms', ttl: '1s' }).catch(() => {});
    await orders.work(async (job) => {
      await job.step('charge', () => call('/charge'));
      await job.sleep('rest', '100ms');
    }, options);`;
  const createScenario = async (fault) =>
    scenario({ replicas: await loadService(SERVICE), timeScaleUs: seconds(0.5), faultPhaseUs: seconds(12) })
      .faults(fault)
      .check(check('Never', () => ({ result: 'invalid', sentence: 'the run has ended' })));

  test('hits steps, handlers, suspensions, wake-ups and scheduled runs, and still crashes at random times', async () => {
    const crashing = await createScenario(crash());
    const missing = new Set([
      /^has run step "charge" of job .*, but not stored it$/,
      /^has run the handler of job .*, but not completed the job$/,
      /^has reached the suspension of job .*, but not stored it$/,
      /^has woken from sleep "rest" of job .*, but not stored its end$/,
      /^has finished the run of "schedules\/report" .*, but not recorded it$/,
      /^unaimed$/,
    ]);
    for (let seed = 1; seed <= 8 && missing.size > 0; seed++) {
      const { story } = await narrateRun(crashing, seed);
      for (const { atUs } of story.filter(({ event }) => event.fault?.type === 'crash')) {
        const phrase = story.findLast((step) => step.atUs === atUs && step.event.deed)?.event.deed.data ?? 'unaimed';
        for (const pattern of missing) if (pattern.test(phrase)) missing.delete(pattern);
      }
    }
    expect([...missing]).toEqual([]);
  });

  test('aims at nothing if targeted is false', async () => {
    const { faults } = await play(await createScenario(crash({ targeted: false })), 1);
    expect(Object.keys(faults)).toContain('crash');
    expect(Object.keys(faults)).not.toContain('crashAtPoint');
  });
});

describe('a crash at a step', () => {
  const handler = (name: string) => `
    await orders.add(null, { id: 'o1' });
    await orders.work((job) => job.step('${name}', () => call('/charge')).catch(() => console.log('caught')), options);`;
  const fault = { type: 'crashAtPoint', members: [1], point: 'step "charge" in "orders"', power: true };
  async function replayCrash(source: string) {
    const lines: string[] = [];
    const charging = scenario({ replicas: await loadService(source, { print: (line) => lines.push(line) }) });
    const { trace } = await record(charging, 1);
    return { lines, ...(await replay(charging, { ...trace, script: [{ atUs: 0, do: 'fault', fault }] })) };
  }

  test('ends the process before its `catch` has any effect', async () => {
    expect(await replayCrash(handler('charge'))).toMatchObject({ faults: { crash: 1 }, lines: [], unplayed: [] });
  });

  test('that was removed leaves no restart in the story', async () => {
    const failing = scenario({ replicas: await loadService("await call('/a'); throw new Error('the end');") });
    const script = [{ atUs: 1, do: 'fault', fault: { type: 'restart', member: 1 } }];
    const { story } = await narrateRun(failing, 1, { ...(await record(failing, 1)).trace, script });
    expect(formatStory(story, { members: 2 })).toMatch(/^(?!.*starts again).*GET \/a/s);
  });

  test('is reported as unplayed once the step has another name', async () => {
    expect((await replayCrash(handler('pay'))).unplayed).toEqual([expect.stringContaining('step "charge"')]);
  });
});

describe('skipUs', () => {
  const day = seconds(24 * 3_600);
  const createScenario = async (callCount: number) => {
    const source = `
      await orders.add(null, { id: 'o1', after: '1d' });
      await orders.work(async ({ signal }) => {
        await (await import('node:timers/promises')).setTimeout(20_000, null, { signal });
        await call('/mail');
      }, { attempts: 1 });`;
    const settled = (_, { partner }) => (partner?.calls.length === callCount ? null : 'a mail is missing');
    const replicas = await loadService(source, { settled });
    return scenario({ replicas }).eventually('it is sent', { withinUs: 3 * day, skipUs: day });
  };

  test('waits for a job that runs for longer than the time between two skips', async () => {
    expect((await play(await createScenario(1), 1)).violation).toBeNull();
  });

  test('also skips while a violation is shrunk', async () => {
    const failing = await createScenario(2);
    const { size, story } = await investigate(failing, (await record(failing, 1)).trace);
    expect(size).toBe('minimal');
    expect(story.filter(({ event }) => event.type === 'skipped')).toHaveLength(3);
  });
});

describe('a story', () => {
  const picking = (jobs: string) => `
    await orders.addAll(${jobs});
    let doneCount = 0;
    await orders.work(async (job) => {
      for (let item = 1; item <= 70; item++)
        await job.step('pick-' + item, async () => {
          await call('/' + job.value.order + '/' + item);
          if (job.value.order === 'o2' && item === 7 && job.attempt === 1) throw new Error('no answer');
        });
      await job.receive('packed', { timeout: '1s' });
      if (++doneCount === 3) await call('/end');
    }, { ...options, concurrency: 3 });`;

  test.each([
    ['id', "['o1', 'o2', 'o22'].map((order) => ({ id: order, value: { order } }))"],
    ['value', "['o1', 'o2', 'o22'].map((order) => ({ value: { order } }))"],
  ])('keeps every attempt, step and wait of the job whose %s is named, and no other job', async (_, jobs) => {
    const text = await tell(picking(jobs), 'o2 has an item too many');
    const items = Array.from({ length: 70 }, (_, index) => index + 1).toSpliced(7, 0, 7);
    expect(text.match(/(?<=sends GET )\/o\d+\/\d+/g)).toEqual(items.map((item) => `/o2/${item}`));
    expect(text).toMatch(
      /fails: no answer.*starts attempt 2.*starts receive "packed".*replayed after a wait.*by its timeout/s,
    );
    const keys = text.match(/(?<=idempotency key `)[^`]*\/pick-7(?=`)/g);
    expect(keys).toEqual([expect.any(String), keys?.[0]]);
    expect(text).toContain('leaves out 2 other jobs');
  });

  test('about a key tells of the job that wrote it in two attempts, and folds the writes of the others', async () => {
    const text = await tell(
      `await orders.addAll(Array.from({ length: 30 }, (_, index) => ({ id: 'o' + index, value: null })));
      let doneCount = 0;
      await orders.work(async (job) => {
        await store.transact(async (t) => t.put('stock/lamps', String(Number((await t.get('stock/lamps'))?.text ?? 0) - 1)));
        if (job.id === 'o12' && job.attempt === 1) throw new Error('no answer');
        await call('/ship/' + job.id);
        if (++doneCount === 30) await call('/end');
      }, options);`,
      'stock/lamps is -31 after 30 orders',
    );
    expect(text.match(/job \w+ starts attempt \d/g)).toEqual(['job o12 starts attempt 1', 'job o12 starts attempt 2']);
    expect(text).toContain('in a transaction reads stock/lamps (`-12`) and writes stock/lamps = `-13` (');
    expect(text.match(/\/ship\/o\d+/g)).toEqual(['/ship/o12']);
    expect(text.split('\n').length).toBeLessThan(20);
  });

  test('does not suspect a job only because it writes a key before and after a wait', async () => {
    const text = await tell(
      `await orders.addAll(['a', 'b', 'c'].map((id) => ({ id: 'order-' + id, value: null })));
      const add = (amount) => store.transact(async (t) => t.put('held', String(Number((await t.get('held'))?.text ?? 0) + amount)));
      await orders.work(async (job) => {
        await job.step('hold', () => add(1));
        await job.sleep('rest', '1s');
        await job.step('release', async () => {
          await add(-1);
          if (job.id === 'order-b' && job.attempt === 1) throw new Error('no answer');
        });
        if (job.id === 'order-b') await call('/end');
      }, { ...options, retry: () => '1s' });`,
      'held is negative',
    );
    expect(new Set(text.match(/(?<=job )\S+(?= starts attempt)/g))).toEqual(new Set(['order-b']));
  });

  test.each([
    ['overwrites', "store.put('seats/a7', 'o2')", "put('seats/a7', 'o2')"],
    ['deletes', "store.delete({ prefix: 'seats/' })", "delete({ prefix: 'seats/' })"],
  ])('about a victim shows the job that %s its key', async (_, damage, call) => {
    const text = await tell(
      `await orders.addAll(['o1', 'o2', 'o3'].map((id) => ({ id, value: null })));
      await orders.work(async ({ id }) => {
        if (id === 'o1') await store.put('seats/a7', id);
        if (id === 'o2') await ${damage};
        if (id === 'o3') await store.put('meals/o3', id).then(() => call('/end'));
      }, options);`,
      'o1 has no seat',
    );
    expect(text).toContain(`For job o2, member 1 calls \`${call}\``);
    expect(text).not.toContain('meals');
  });

  test('is not narrowed by a word that happens to end a key', async () => {
    const text = await tell(
      `await orders.addAll(['admin', 'mailer'].map((id) => ({ id, value: null })));
      await orders.work(async ({ id }) => {
        if (id === 'admin') await store.put('templates/invoice', 'Dear');
        else for (const path of ['/send', '/end']) await call(path);
      }, options);`,
      'somebody got an invoice twice',
    );
    expect(text).toContain('GET /send');
  });

  test('keeps a repeated job if the numbers of the violation may be counts instead of ids', async () => {
    const text = await tell(
      `await orders.addAll(['1', '2', '3', '4', '5'].map((id) => ({ id, value: null })));
      await orders.work(async (job) => {
        await call('/charge');
        if (job.id === '1' && job.attempt === 1) throw new Error('no answer');
        if (job.id === '1') await call('/end');
      }, { ...options, retry: () => '1s' });`,
      'there are 6 charges for 5 orders',
    );
    expect(text).toMatch(/job 1 starts attempt 1.*job 1 starts attempt 2/s);
  });

  test('is told of a handler that puts a bigint and a cycle into the value of its job', async () => {
    const text = await tell(
      `await orders.add({ cents: 5 }, { id: 'o1' });
      await orders.work(async (job) => {
        Object.assign(job.value, { cents: 5n, self: job.value });
        await job.step('charge', () => call('/charge'));
        await call('/end');
      }, options);`,
      'o1 is wrong',
    );
    expect(text.match(/GET \/\w+/g)).toEqual(['GET /charge', 'GET /end']);
  });

  test('tells what a transaction had read when its function threw', async () => {
    const text = await tell(
      `await store.transact(async (t) => { await t.get('stock'); throw new Error('sold out'); }).catch(() => call('/end'));`,
      'the books are wrong',
    );
    expect(text).toContain('in a transaction reads stock (absent) and gives up with `Error: sold out`');
  });

  test('tells which attempt of a transaction had a conflict, and omits the keys of the queue', async () => {
    const text = await tell(
      `await store.put('old', '1');
      let isFirst = true;
      await store.transact(async (t) => {
        await t.range({ prefix: 'ol' });
        if (isFirst) await store.put('older', '2').then(() => (isFirst = false));
        t.delete('old');
        await orders.add(null, { id: 'o1', transaction: t });
      });
      await call('/end');`,
      'the books are wrong',
    );
    expect(text).toMatch(
      /reads the keys under ol \(1\) and writes a deletion of old.*has a conflict.*under ol \(2\).*commits/s,
    );
    expect(text).not.toContain('queues/');
  });
});

test('invariants and checks get the states of hosts by name', async () => {
  const replicas = await loadService("await call('/hello');", {
    settled: (_, { partner }) => (partner?.calls.length === 1 ? null : 'no call'),
  });
  const named = scenario({ replicas, faultPhaseUs: 0 })
    .eventually('it has called', { withinUs: seconds(10) })
    .check(
      check('Named', (_history, _model, _states, hosts) => ({ result: 'invalid', sentence: JSON.stringify(hosts) })),
    );
  expect((await play(named, 1)).violation?.sentence).toBe('{"partner":{"calls":["/hello"]}}');
});

test("exposing a member's health and status does not change the run", async () => {
  const playWith = async (state: string) => {
    const settled = ([exposed]) => (exposed?.hasLeader ? null : 'there is no leader');
    const replicas = await loadService(`globalThis.polder.expose(() => (${state}));`, { settled });
    return play(scenario({ replicas, faultPhaseUs: seconds(3) }).eventually('it leads', { withinUs: seconds(1) }), 1);
  };
  const { hash } = await playWith('{ hasLeader: true }');
  expect(await playWith('{ ...member.health(), ...member.status() }')).toMatchObject({ hash, violation: null });
});
