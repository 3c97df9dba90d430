/** Converts the samples of a simulated fleet of clients to curves that share one time axis. */
import { BROWNOUT, type FleetSample } from '@polder/resilience/fleet/internal';
import { formatCount, formatDuration } from '../format-numbers.ts';
import { CAPACITY, OUTAGE_CAPACITY, OUTAGE_FROM_MS, type Settings } from './settings.ts';

export interface ChartInput {
  readonly samples: readonly FleetSample[];
  /** The samples for the previous settings, or null. */
  readonly previousSamples: readonly FleetSample[] | null;
  readonly settings: Settings;
  readonly width: number;
  /** The available height. Ignored on phones, where the panels have fixed heights. */
  readonly height: number;
  /** The upper end of the requests-per-second scale. Default: fitted to the samples. */
  readonly maxRequestRate?: number;
}

/** The meaning of a shape, which determines its colour in the style sheet. */
export type SeriesKind =
  'first' | 'retries' | 'offered' | 'useful' | 'useless' | 'refused' | 'previous' | 'capacity' | 'latency' | 'limit';

export interface PanelShape {
  readonly id: 'sent' | 'done' | 'latency';
  /** The y coordinate of the panel's zero line. */
  readonly bottom: number;
  readonly top: number;
  readonly areas: readonly { readonly kind: SeriesKind; readonly path: string }[];
  readonly lines: readonly { readonly kind: SeriesKind; readonly path: string }[];
  readonly yLabels: readonly { readonly y: number; readonly text: string }[];
  /** The y coordinate of the backend's capacity, if the panel shows it. */
  readonly capacityY?: number;
}

export interface ChartShapes {
  readonly width: number;
  readonly height: number;
  readonly panels: readonly PanelShape[];
  readonly outage: { readonly x: number; readonly width: number };
  readonly ticks: readonly { readonly x: number; readonly text: string; readonly anchor: 'start' | 'middle' | 'end' }[];
}

const { untilMs, timeoutMs, sampleMs } = BROWNOUT;
const NARROW_WIDTH = 560;
/** Space above each panel for its title and values. */
const TITLE_HEIGHT = 52;
const NARROW_TITLE_HEIGHT = 60;
const AXIS_HEIGHT = 34;
/** The panels' heights: in pixels on a phone, and as fractions of the available height on larger screens. */
const NARROW_HEIGHTS = [84, 84, 54] as const;
const HEIGHT_FRACTIONS = [0.4, 0.4, 0.2] as const;
const MIN_HEIGHT = 380;
const MAX_HEIGHT = 620;

type Curve = (sample: FleetSample) => number;

interface PanelBounds {
  readonly top: number;
  readonly bottom: number;
  readonly width: number;
}

export function chartShapes(input: ChartInput): ChartShapes {
  const { samples, settings, width, height } = input;
  const isNarrow = width < NARROW_WIDTH;
  const titleHeight = isNarrow ? NARROW_TITLE_HEIGHT : TITLE_HEIGHT;
  const availableHeight = Math.max(MIN_HEIGHT, Math.min(MAX_HEIGHT, height - 3 * titleHeight - AXIS_HEIGHT));
  const heights = isNarrow ? NARROW_HEIGHTS : HEIGHT_FRACTIONS.map((share) => Math.floor(share * availableHeight));
  const panelBounds = (panel: number): PanelBounds => {
    const bottom = heights.slice(0, panel + 1).reduce((sum, panelHeight) => sum + panelHeight + titleHeight, 0);
    return { top: bottom - (heights[panel] ?? 0), bottom, width };
  };
  const outageX = timeToX(OUTAGE_FROM_MS, width);
  return {
    width,
    height: panelBounds(2).bottom + AXIS_HEIGHT,
    outage: { x: outageX, width: timeToX(OUTAGE_FROM_MS + settings.outageSeconds * 1_000, width) - outageX },
    panels: [
      sentPanel(panelBounds(0), input),
      completedPanel(panelBounds(1), input),
      latencyPanel(panelBounds(2), samples),
    ],
    ticks: [0, 10, 20, 30, 40, 50, 60].map((second) => ({
      x: timeToX(second * 1_000, width),
      text: second === 60 ? '60 s' : String(second),
      anchor: second === 0 ? 'start' : second === 60 ? 'end' : 'middle',
    })),
  };
}

function sentPanel(bounds: PanelBounds, { samples, maxRequestRate }: ChartInput): PanelShape {
  const max = maxRequestRate ?? roundUpScale(Math.max(1_200, ...samples.map(({ load }) => load)));
  const { toY, linePath, areaPath } = new Plot(bounds, max);
  const firstAttempts: Curve = ({ load, retries }) => load - retries;
  const allAttempts: Curve = ({ load }) => load;
  return {
    id: 'sent',
    ...bounds,
    yLabels: [max / 2, max].map((value) => ({ y: toY(value), text: formatCount(value) })),
    areas: [
      { kind: 'first', path: areaPath(samples, firstAttempts) },
      { kind: 'retries', path: areaPath(samples, allAttempts, firstAttempts) },
    ],
    lines: [
      { kind: 'retries', path: linePath(samples, allAttempts) },
      { kind: 'offered', path: linePath(samples, ({ offered }) => offered) },
    ],
  };
}

function completedPanel(bounds: PanelBounds, { samples, previousSamples, settings, width }: ChartInput): PanelShape {
  const { toY, linePath, areaPath } = new Plot(bounds, CAPACITY * 1.15);
  const useful: Curve = ({ goodput }) => goodput;
  const [fromX, toX] = [OUTAGE_FROM_MS, OUTAGE_FROM_MS + settings.outageSeconds * 1_000].map((atMs) =>
    timeToX(atMs, width),
  );
  const capacityY = toY(CAPACITY);
  return {
    id: 'done',
    ...bounds,
    yLabels: [],
    capacityY,
    areas: [
      { kind: 'useful', path: areaPath(samples, useful) },
      { kind: 'useless', path: areaPath(samples, ({ served }) => served, useful) },
    ],
    lines: [
      { kind: 'capacity', path: `M0 ${capacityY}H${fromX}V${toY(OUTAGE_CAPACITY)}H${toX}V${capacityY}H${width}` },
      ...(previousSamples === null ? [] : [{ kind: 'previous' as const, path: linePath(previousSamples, useful) }]),
    ],
  };
}

function latencyPanel(bounds: PanelBounds, samples: readonly FleetSample[]): PanelShape {
  const max = roundUpScale(Math.max(2_000, ...samples.map(({ latencyMs }) => latencyMs)));
  const { toY, linePath } = new Plot(bounds, max);
  return {
    id: 'latency',
    ...bounds,
    yLabels: [{ y: toY(max), text: formatDuration(max) }],
    areas: [],
    lines: [
      { kind: 'limit', path: `M0 ${toY(timeoutMs)}H${bounds.width}` },
      { kind: 'latency', path: linePath(samples, ({ latencyMs }) => latencyMs) },
    ],
  };
}

/** Turns samples into paths within one panel, whose scale ends at `max`. */
class Plot {
  readonly #bounds: PanelBounds;
  readonly #max: number;

  constructor(bounds: PanelBounds, max: number) {
    this.#bounds = bounds;
    this.#max = max;
  }

  readonly toY = (value: number): number => {
    const { top, bottom } = this.#bounds;
    return roundToTenth(bottom - (Math.min(value, this.#max) / this.#max) * (bottom - top));
  };

  readonly linePath = (samples: readonly FleetSample[], curve: Curve): string =>
    `M${this.#points(samples, curve).join('L')}`;

  readonly areaPath = (samples: readonly FleetSample[], curve: Curve, baseline: Curve = () => 0): string =>
    `${this.linePath(samples, curve)}L${this.#points(samples, baseline).toReversed().join('L')}Z`;

  /** The first and the last sample are extended to the ends of the axis. */
  #points(samples: readonly FleetSample[], curve: Curve): string[] {
    return samples.map((sample, i) => {
      const atMs = i === 0 ? 0 : i === samples.length - 1 ? untilMs : sample.atMs + sampleMs / 2;
      return `${timeToX(atMs, this.#bounds.width)} ${this.toY(curve(sample))}`;
    });
  }
}

function timeToX(atMs: number, width: number): number {
  return roundToTenth((atMs / untilMs) * width);
}

/** Returns the sample that covers `atMs`. */
export function sampleAt(samples: readonly FleetSample[], atMs: number): FleetSample | undefined {
  return samples[Math.min(samples.length - 1, Math.floor(atMs / sampleMs))];
}

/** Candidate mantissas for the top of a scale. Each also gives a round number for the label at half height. */
const SCALE_MANTISSAS = [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10];

function roundUpScale(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return (SCALE_MANTISSAS.find((mantissa) => mantissa * power >= value) ?? 10) * power;
}

function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10;
}
