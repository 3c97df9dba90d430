/**
 * Generates the option tables in docs/reference/resilience.md from the policies' doc comments. To update them, run
 * `npm run commands`.
 */

import { readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { BREAKER_DEFAULTS } from './breaker/breaker.ts';
import { SHARED_BREAKER_DEFAULTS } from './breaker/shared-breaker.ts';
import { BULKHEAD_DEFAULTS } from './bulkhead/bulkhead.ts';
import { FALLBACK_DEFAULTS } from './degrade/fallback.ts';
import { STALE_CACHE_DEFAULTS } from './degrade/stale-cache.ts';
import { HEDGE_DEFAULTS } from './hedge/hedge.ts';
import { ADAPTIVE_LIMIT_DEFAULTS } from './limits/adaptive-limit.ts';
import { RATE_LIMIT_DEFAULTS } from './limits/rate-limit.ts';
import { THROTTLE_DEFAULTS } from './limits/throttle.ts';
import { RETRY_DEFAULTS } from './retry/retry.ts';
import { RETRY_BUDGET_DEFAULTS } from './retry/retry-core.ts';
import { SERVICE_DEFAULTS } from './service/service.ts';
import { TIMEOUT_DEFAULTS } from './timeout/timeout.ts';

const PAGE = 'docs/reference/resilience.md';
const [START_MARKER, END_MARKER] = ['<!-- options -->\n', '<!-- /options -->\n'];

/** For each policy: its factory function, source file, options interface and default values. */
const POLICIES: readonly (readonly [name: string, file: string, interfaceName: string, defaults: object])[] = [
  ['service', 'service/service', 'ServiceOptions', SERVICE_DEFAULTS],
  ['timeout', 'timeout/timeout', 'TimeoutOptions', TIMEOUT_DEFAULTS],
  ['retry', 'retry/retry', 'RetryOptions', RETRY_DEFAULTS],
  ['retryBudget', 'retry/retry-core', 'RetryBudgetOptions', RETRY_BUDGET_DEFAULTS],
  ['breaker', 'breaker/breaker', 'AnyBreakerOptions', BREAKER_DEFAULTS],
  ['sharedBreaker', 'breaker/shared-breaker', 'VotingOptions', SHARED_BREAKER_DEFAULTS],
  ['bulkhead', 'bulkhead/bulkhead', 'BulkheadOptions', BULKHEAD_DEFAULTS],
  ['adaptiveLimit', 'limits/adaptive-limit', 'AdaptiveLimitOptions', ADAPTIVE_LIMIT_DEFAULTS],
  ['rateLimit', 'limits/rate-limit', 'RateLimitOptions', RATE_LIMIT_DEFAULTS],
  ['throttle', 'limits/throttle', 'ThrottleOptions', THROTTLE_DEFAULTS],
  ['hedge', 'hedge/hedge', 'HedgeOptions', HEDGE_DEFAULTS],
  ['fallback', 'degrade/fallback', 'FallbackOptions', FALLBACK_DEFAULTS],
  ['staleCache', 'degrade/stale-cache', 'StaleCacheOptions', STALE_CACHE_DEFAULTS],
  ['telemetry', 'telemetry/opentelemetry', 'TelemetryOptions', { tracer: undefined, meter: undefined }],
];

interface Option {
  readonly name: string;
  /** The default stated in the option's comment, or null if the option is required. */
  readonly defaultText: string | null;
  readonly meaning: string;
}

function unwrapComment(comment: string): string {
  return comment.replace(/\s*\n\s*\*?\s*/g, ' ').trim();
}

function parseOptions(source: string, interfaceName: string): Option[] {
  const [, body = ''] = new RegExp(`interface ${interfaceName}\\b[^{]*\\{\\n(.*?)\\n\\}`, 's').exec(source) ?? [];
  return [...body.matchAll(/\/\*\*(.*?)\*\/\s*readonly (\w+)(\??):/gs)].map(([, comment = '', name = '', optional]) => {
    const text = unwrapComment(comment);
    const impliedDefault = text.includes('By default') ? 'see description' : 'none';
    const [meaning = '', statedDefault = impliedDefault] = text.split(/ Default: (.*)\.$/);
    return { name, meaning, defaultText: optional === '?' ? statedDefault : null };
  });
}

function formatDefault(value: unknown): string {
  return typeof value === 'number' ? value.toLocaleString('en') : String(value);
}

/** Returns the doc comment of the exported function `name`, without its `@param` tags. */
function extractDescription(source: string, name: string): string {
  const before = source.slice(0, source.search(new RegExp(`^export function ${name}\\b`, 'm')));
  const comment = before.slice(before.lastIndexOf('/**') + 3, before.lastIndexOf('*/'));
  return unwrapComment(comment.replace(/[\s*]*@param .*/s, ''));
}

test.each(POLICIES)('the doc comments of %s cover every option and its default', (_, file, interfaceName, defaults) => {
  const options = parseOptions(readRepoFile(`packages/resilience/src/${file}.ts`), interfaceName);
  const optionNames = Object.keys(defaults).filter(
    (name) => interfaceName !== 'VotingOptions' || !(name in BREAKER_DEFAULTS),
  );
  expect(
    options
      .map(({ name }) => name)
      .filter((name) => name !== 'runtime')
      .toSorted(),
  ).toEqual(optionNames.toSorted());
  for (const [name, value] of Object.entries(defaults)) {
    const option = options.find((each) => each.name === name);
    if (value !== undefined && option !== undefined)
      expect(`${name}: ${option.defaultText}`).toBe(`${name}: ${formatDefault(value)}`);
  }
});

test('docs/reference/resilience.md is up to date with the policy options (if not, run: npm run commands)', async () => {
  const sections = POLICIES.map(([name, file, interfaceName]) => {
    const source = readRepoFile(`packages/resilience/src/${file}.ts`);
    const rows = parseOptions(source, interfaceName).map(
      ({ name: option, defaultText, meaning }) => `| \`${option}\` | ${defaultText ?? 'required'} | ${meaning} |`,
    );
    const table = ['| option | default | meaning |', '|---|---|---|', ...rows].join('\n');
    return `### ${name}\n\n${extractDescription(source, name)}\n\n${table}\n`;
  });
  const page = readRepoFile(PAGE);
  const before = page.slice(0, page.indexOf(START_MARKER));
  const after = page.slice(page.indexOf(END_MARKER) + END_MARKER.length);
  await expect(`${before}${START_MARKER}${sections.join('\n')}${END_MARKER}${after}`).toMatchFileSnapshot(
    `../../../${PAGE}`,
  );
});
