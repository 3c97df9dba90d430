/**
 * Checks the defaults in docs/reference/configuration.md against the code. That page is generated from the help text of `polder
 * serve`, where the defaults are hard-coded.
 */
import { tableRows } from '@polder/test-support/markdown';
import { readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { DEFAULT_TOKEN_TTL_SECONDS } from '../../api/auth/tokens.ts';
import { PROGRESS_INTERVAL_MS } from '../../api/etcd/watch-service.ts';
import { MAX_CONNECTIONS } from '../../api/http/connection-limit.ts';
import { MAX_EVENT_LOG_BYTES } from '../../causality/member-event-log.ts';
import { SLOW_REQUEST_MS } from '../../host/telemetry.ts';
import { DEFAULT_QUOTA_BYTES } from '../../storage/space-monitor.ts';
import { MAX_WATCHES } from '../../store/member-watches.ts';
import { PBFT_QUOTA_BYTES } from './member.ts';

const MIB = 1024 * 1024;
const rows = tableRows(readRepoFile('docs/reference/configuration.md'));

test.each([
  ['quotaBytes', `${DEFAULT_QUOTA_BYTES / 1024 / MIB} GiB; ${PBFT_QUOTA_BYTES / MIB} MiB with PBFT`],
  ['eventLogBytes', `${MAX_EVENT_LOG_BYTES / MIB} MiB`],
  ['maxConnections', `${MAX_CONNECTIONS}, or 3/4 of the open file limit`],
  ['maxWatches', `${MAX_WATCHES}`],
  ['watchProgressNotifyInterval', `${PROGRESS_INTERVAL_MS / 60_000}m`],
  ['authTokenTtl', `${DEFAULT_TOKEN_TTL_SECONDS}`],
  ['slowRequestMs', `${SLOW_REQUEST_MS}`],
])('docs/reference/configuration.md states the actual default of %s', (field, actualDefault) => {
  const [, , documented] = rows.find(([names]) => names?.endsWith(`\`${field}\``)) ?? [];
  expect(documented).toBe(actualDefault);
});
