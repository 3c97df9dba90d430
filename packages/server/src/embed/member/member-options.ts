import { HIGHEST_LIMITS } from '@polder/core/kv/internal';
import { parseDuration } from '@polder/resilience/duration/internal';
import { parseOrigin } from '../../api/http/cors.ts';
import {
  ANYTHING,
  BOOLEAN,
  BYTE_COUNT,
  createValidator,
  type FieldValidators,
  listOf,
  oneOf,
  type Validator,
  WELL_FORMED_STRING,
} from '../../base/arguments.ts';
import { LISTEN_URLS_VALIDATOR, parseListenUrl } from '../../base/listen-url.ts';
import type { EmbeddedOptions, Placement } from '../../host/options.ts';
import type { MemberOptions } from './member.ts';

/** Validators for the options that are specific to a member with a store. */
export const MEMBER_OPTIONS: FieldValidators<Omit<MemberOptions, keyof (EmbeddedOptions & Placement)>> = {
  breakable: BOOLEAN,
  storage: oneOf('lmdb', 'memory'),
  quotaBytes: BYTE_COUNT,
  maxTxnOps: positiveInteger('a number of operations'),
  maxConnections: positiveInteger('a number of connections'),
  cors: listOf(
    createValidator(
      (value) => typeof value === 'string' && parseOrigin(value) !== null,
      'an origin like https://console.example, or *',
    ),
  ),
  listenClientUrls: LISTEN_URLS_VALIDATOR,
  listenMetricsUrls: listOf(
    createValidator(
      (value) => typeof value === 'string' && parseListenUrl(value)?.scheme === 'http',
      'a URL like http://0.0.0.0:2381, without TLS',
    ),
  ),
  watchProgressNotifyInterval: createValidator(
    (value) => typeof value === 'string' && parseDuration(value) >= 100,
    'a duration such as 1m, at least 100ms',
  ),
  // Validated by `parseTokenSetting`.
  authToken: WELL_FORMED_STRING,
  authTokenTtl: createValidator(
    (value) => isPositiveInteger(toSeconds(value)),
    'a number of seconds, or a duration such as 5m',
  ),
  maxConcurrentStreams: createValidator(
    (value) => Number.isSafeInteger(value) && Number(value) > 0 && Number(value) < 2 ** 32,
    'a number of calls',
  ),
  hostWhitelist: listOf(WELL_FORMED_STRING),
  maxWatches: positiveInteger('a number of watches'),
  maxRequestBytes: createValidator(
    (value) => BYTE_COUNT(value, '') === null && Number(value) <= HIGHEST_LIMITS.requestBytes,
    `a number of bytes up to ${HIGHEST_LIMITS.requestBytes}`,
  ),
  autoCompactionMode: oneOf('periodic', 'revision'),
  // Validated by `checkAutoCompaction`.
  autoCompactionRetention: ANYTHING,
  // Validated by `checkRegistersSettings`.
  registers: ANYTHING,
};

function positiveInteger(description: string): Validator {
  return createValidator(isPositiveInteger, description);
}

function isPositiveInteger(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) > 0;
}

/** Converts a duration string to seconds, and returns any other value unchanged. */
export function toSeconds<Other>(value: string | Other): number | Other {
  return typeof value === 'string' ? Math.round(parseDuration(value)) / 1_000 : value;
}
