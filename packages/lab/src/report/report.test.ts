import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { sceneAt } from '../run/scene.ts';
import { traceToSetup } from '../run/trace-link.ts';
import { replay } from '../views/runs/replay.ts';
import type { ReplayedRun } from '../views/runs/replayed-run.ts';
import { decodeContent, renderReport } from './content.ts';
import { loadReport } from './saved-run.ts';

const TRACE = readFileSync(new URL('../views/runs/examples/stale-read.trace.json', import.meta.url), 'utf8');

describe('a saved run', () => {
  let replayedRun: ReplayedRun;

  beforeAll(async () => {
    const setup = { ...(await traceToSetup(TRACE, null)), bug: 'r9-leader-reads-unconfirmed' };
    const replayResult = await replay({ setup, scenarioPath: null, changes: [], untilUs: null }, () => {});
    replayedRun = { ...replayResult, name: 'a run', broken: null };
  });

  const viewAt = (content: ReplayedRun, atUs: number) => {
    const { run, viewer, narrative } = loadReport({ shown: { told: content }, hints: [], link: '' });
    if (run?.recording == null) expect.fail('expected the report to contain a run');
    const leaders = sceneAt(run.recording, atUs, 0).members.filter(({ role }) => role === 'leader');
    return {
      leaders: leaders.map(({ name, term }) => `${name} ${term}`),
      finding: viewer.openedFile.value?.finding,
      narrative,
    };
  };

  test('shows the leaders over time, the verdict and the step-by-step explanation', () => {
    const finalView = viewAt(replayedRun, replayedRun.violation?.atUs ?? 0);
    expect(finalView.leaders).toEqual(['B 2', 'C 1']);
    expect(finalView.finding?.title.replaceAll('\u00a0', ' ')).toBe(
      'Client 3 read x = 1, but x = 2 was already written.',
    );
    expect(finalView.narrative.at(-1)?.text).toBe('This violates the invariant "Linearizability".');
    expect(viewAt(replayedRun, 130_000).leaders).toEqual(['C 1']);
    expect(viewAt(replayedRun, 1_000).leaders).toEqual([]);
  });

  test('still shows the violation if only its last steps were saved', () => {
    const { finding, narrative } = viewAt({ ...replayedRun, steps: replayedRun.steps.slice(-40) }, 0);
    expect(finding?.result).toBe('broken');
    expect(narrative.at(-1)?.text).toBe('This violates the invariant "Linearizability".');
  });

  test('round-trips through the page, even if it contains markup', async () => {
    const name = '</script><b>$&\u202e';
    const content = { shown: { told: { ...replayedRun, name } }, hints: [], link: '' };
    const page = await renderReport('<script id="run">NOTHING</script>', content);
    const [, encoded = ''] = /^<script id="run">([\w+/=]+)<\/script>$/.exec(page) ?? [];
    expect(await decodeContent(encoded)).toEqual(JSON.parse(JSON.stringify(content)));
    expect(await decodeContent('NOTHING')).toBeNull();
  });
});
