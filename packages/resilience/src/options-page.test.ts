/** Generates the tables of options in docs/RESILIENCE.md from the policies' sources: npm run commands. */

import { text } from '@polder/test-support/tree';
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
import { TELEMETRY_DEFAULTS } from './telemetry/opentelemetry.ts';
import { TIMEOUT_DEFAULTS } from './timeout/timeout.ts';

const PAGE = 'docs/RESILIENCE.md';
const [OPEN, CLOSE] = ['<!-- options -->\n', '<!-- /options -->\n'];

/** The function that makes the policy, its source, the interface with its options, and their defaults. */
const POLICIES: readonly (readonly [name: string, source: string, options: string, defaults: object])[] = [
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
  ['telemetry', 'telemetry/opentelemetry', 'TelemetryOptions', TELEMETRY_DEFAULTS],
];

interface Option {
  readonly name: string;
  /** As its comment says; null: it has to be given. */
  readonly byDefault: string | null;
  readonly meaning: string;
}

function plain(comment: string): string {
  return comment.replace(/\s*\n\s*\*?\s*/g, ' ').trim();
}

function optionsOf(source: string, declaration: string): Option[] {
  const [, body = ''] = new RegExp(`interface ${declaration}\\b[^{]*\\{\\n(.*?)\\n\\}`, 's').exec(source) ?? [];
  const current = body.replace(/\/\*\* @deprecated .*\n.*/g, '');
  return [...current.matchAll(/\/\*\*(.*?)\*\/\s*readonly (\w+)(\??):/gs)].map(
    ([, comment = '', name = '', optional]) => {
      const [meaning = '', byDefault = 'none'] = plain(comment).split(/ Default: (.*)\.$/);
      return { name, meaning, byDefault: optional === '?' ? byDefault : null };
    },
  );
}

function shown(value: unknown): string {
  return typeof value === 'number' ? value.toLocaleString('en') : String(value);
}

/** What the function's comment says of it. */
function descriptionOf(source: string, name: string): string {
  const before = source.slice(0, source.search(new RegExp(`^export function ${name}\\b`, 'm')));
  return plain(before.slice(before.lastIndexOf('/**') + 3, before.lastIndexOf('*/')));
}

test.each(POLICIES)('the comments of %s name every option with its default', (_, file, declaration, defaults) => {
  const options = optionsOf(text(`packages/resilience/src/${file}.ts`), declaration);
  const known = Object.keys(defaults).filter((name) => declaration !== 'VotingOptions' || !(name in BREAKER_DEFAULTS));
  expect(
    options
      .map(({ name }) => name)
      .filter((name) => name !== 'runtime')
      .toSorted(),
  ).toEqual(known.toSorted());
  for (const [name, value] of Object.entries(defaults)) {
    const option = options.find((each) => each.name === name);
    if (value !== undefined && option !== undefined)
      expect(`${name}: ${option.byDefault}`).toBe(`${name}: ${shown(value)}`);
  }
});

test('docs/RESILIENCE.md has the options of the policies (if not, run: npm run commands)', async () => {
  const sections = POLICIES.map(([name, file, declaration]) => {
    const source = text(`packages/resilience/src/${file}.ts`);
    const rows = optionsOf(source, declaration).map(
      ({ name: option, byDefault, meaning }) => `| \`${option}\` | ${byDefault ?? 'required'} | ${meaning} |`,
    );
    const table = ['| option | default | meaning |', '|---|---|---|', ...rows].join('\n');
    return `### ${name}\n\n${descriptionOf(source, name)}\n\n${table}\n`;
  });
  const page = text(PAGE);
  const before = page.slice(0, page.indexOf(OPEN));
  const after = page.slice(page.indexOf(CLOSE) + CLOSE.length);
  await expect(`${before}${OPEN}${sections.join('\n')}${CLOSE}${after}`).toMatchFileSnapshot(`../../../${PAGE}`);
});
