import { Run } from '@polder/core/simulation';
import { expect, onTestFinished, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { parseAddress } from '../run/address.ts';

/** Turns an endless search for an event into an error, because a test's timeout cannot interrupt a loop. */
function limitSteps(): void {
  const { step } = Run.prototype;
  Run.prototype.step = function () {
    if (this.simulation.steps > 50_000) throw new Error('The run takes too many steps.');
    return step.call(this);
  };
  onTestFinished(() => {
    Run.prototype.step = step;
  });
}

async function openLink(link: string) {
  const { run, settle } = createTestRun();
  const { plan, atUs } = parseAddress(link);
  run.open(plan, atUs, '');
  await settle();
  expect(run.errorMessage.value).toBe('');
  return { run, settle };
}

test.each([
  ['cluster?registers=3', 3],
  ['cluster?raft=3', 3],
  ['cluster?paxos=3', 3],
  ['cluster?pbft=4', 4],
  ['dare?raft=5&variant=dare', 5],
])('in #%s, time passes while all members are stopped, and they can be brought back', async (setup, count) => {
  limitSteps();
  const ids = Array.from({ length: count }, (_, i) => i + 1);
  const stops = ids.map((id) => `3262:stop${id}`).join('~');
  const { run, settle } = await openLink(`#${setup}&seed=14&do=${stops}&at=300000`);
  expect(run.scene.value?.members.filter(({ up }) => up)).toEqual([]);
  for (const atUs of [600_000, 900_000, 1_200_000]) {
    run.seek(atUs);
    await settle();
    expect(run.atUs.value).toBe(atUs);
  }
  for (const id of ids) run.start(id);
  await settle();
  run.seek(1_210_000);
  await settle();
  expect(run.errorMessage.value).toBe('');
  expect(run.scene.value?.members.filter(({ up }) => up)).toHaveLength(count);
  expect(run.recording?.eventTimesUs.at(-1)).toBeGreaterThan(1_200_000);

  // The link leads to the same run, although its engine pauses at other steps.
  const reopened = await openLink(run.toUrlFragment('cluster'));
  expect(reopened.run.toUrlFragment('cluster')).toBe(run.toUrlFragment('cluster'));
});

test('the requests that fail while all members are stopped are recorded', async () => {
  limitSteps();
  const { run } = await openLink('#cluster?registers=3&seed=14&do=3000:stop1~3000:stop2~3000:stop3&at=300000');
  expect(run.recording?.history.findLast(({ type }) => type === 'fail')?.time).toBeGreaterThan(300_000);
});
