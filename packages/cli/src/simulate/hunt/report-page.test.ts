import { inflateSync } from 'node:zlib';
import type { RunReport, Trace } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { buildReportPage } from './report-page.ts';

test('the report page encodes the embedded run, so that user text cannot become markup', () => {
  const hostileText = '</script><img src=x onerror=alert(1)>$&';
  const violation = { rule: hostileText, sentence: hostileText, atUs: 1 };
  const trace = { scenario: hostileText, seed: 1, violation } as Trace;
  const history = [
    { index: 0, process: 0, type: 'invoke', f: hostileText, key: hostileText, value: hostileText, time: 0 },
  ];
  const report = { members: 3, history, violation } as unknown as RunReport;
  const page = buildReportPage({ trace, report, steps: [], hints: [hostileText] }) ?? '';
  expect(page).toMatch(/^<!doctype html>/i);
  expect(page).not.toContain('alert(1)');
  const [, encodedContent = ''] = /<script type="text\/plain" id="run">([\w+/=]+)<\/script>/.exec(page) ?? [];
  const { shown, hints } = JSON.parse(inflateSync(Buffer.from(encodedContent, 'base64')).toString());
  expect(hints).toEqual([hostileText]);
  expect(shown.told).toMatchObject({ name: `${hostileText}, seed 1`, members: 3, violation, history });
});
