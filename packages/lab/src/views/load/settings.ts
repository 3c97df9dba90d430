/** The settings of the Load view, and their conversion to options for simulating a fleet of clients. */
import { BROWNOUT, type FleetOptions } from '@polder/resilience/fleet/internal';

export interface Settings {
  readonly retries: boolean;
  readonly budget: boolean;
  readonly breaker: boolean;
  /** New calls per second. */
  readonly load: number;
  readonly outageSeconds: number;
}

/** With the default settings, retries turn a short outage into a permanent one. */
export const DEFAULT_SETTINGS: Settings = { retries: true, budget: false, breaker: false, load: 800, outageSeconds: 5 };

export const LOAD_RANGE = { min: 300, max: 1_000, step: 50 } as const;
export const OUTAGE_RANGE = { min: 1, max: 20, step: 1 } as const;
/** Calls per second that the healthy backend can serve. */
export const CAPACITY = (BROWNOUT.backend.workers * 1_000) / BROWNOUT.backend.serviceMs;
/** Maximum retries per call. */
export const MAX_RETRIES = 3;
export const RETRY_BUDGET_RATIO = 0.1;

const { fromMs, workers } = BROWNOUT.brownout;
export const OUTAGE_FROM_MS = fromMs;
export const OUTAGE_CAPACITY = (workers * 1_000) / BROWNOUT.backend.serviceMs;

export function toFleetOptions({ retries, budget, breaker, load, outageSeconds }: Settings): FleetOptions {
  return {
    ...BROWNOUT,
    callsPerSecond: load,
    brownout: { fromMs, toMs: fromMs + outageSeconds * 1_000, workers },
    policies: {
      maxRetries: retries ? MAX_RETRIES : 0,
      jitter: 'full',
      budgetRatio: budget ? RETRY_BUDGET_RATIO : null,
      breaker,
      adaptiveLimit: false,
      throttle: false,
    },
  };
}

const SWITCHES = ['retries', 'budget', 'breaker'] as const;

/** Formats settings for the page's URL, such as `retries.budget.800.10`. */
export function formatSettings(settings: Settings): string {
  return [...SWITCHES.filter((name) => settings[name]), settings.load, settings.outageSeconds].join('.');
}

/** Parses settings from a URL. Missing or malformed ones get their defaults. */
export function parseSettings(text: string): Settings {
  const parts = text.split('.');
  const numbers = parts.filter((part) => /^\d{1,4}$/.test(part)).map(Number);
  const [load, outageSeconds] = numbers;
  if (load === undefined || outageSeconds === undefined) return DEFAULT_SETTINGS;
  return {
    retries: parts.includes('retries'),
    budget: parts.includes('budget'),
    breaker: parts.includes('breaker'),
    load: clamp(LOAD_RANGE, load),
    outageSeconds: clamp(OUTAGE_RANGE, outageSeconds),
  };
}

/** The default is well after the outage. */
const DEFAULT_CURSOR_MS = 40_000;

/** Returns the time whose values the chart's legend shows. The URL has it after the settings, as in `.t13000`. */
export function parseCursorMs(text: string): number {
  return Math.min(BROWNOUT.untilMs, Number(/\.t(\d{1,6})$/.exec(text)?.[1] ?? DEFAULT_CURSOR_MS));
}

export function formatViewState(settings: Settings, cursorMs: number): string {
  return `${formatSettings(settings)}${cursorMs === DEFAULT_CURSOR_MS ? '' : `.t${cursorMs}`}`;
}

function clamp({ min, max }: { readonly min: number; readonly max: number }, value: number): number {
  return Math.max(min, Math.min(max, value));
}
