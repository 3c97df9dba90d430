/**
 * Collects a member's metrics for Prometheus. The other files in this folder measure requests, the log and the process.
 */
import { type AddSample, type PrometheusLabels, PrometheusWriter } from '@polder/resilience/prometheus/internal';
import { OperationError } from '../base/errors.ts';
import type { Histogram } from './histogram.ts';

export type Labels = PrometheusLabels;

/** A function that writes its metrics on each scrape. */
export type MetricSource = (out: Exposition) => void;

/** Builds a response in Prometheus's text format. All series of a metric are passed in one call. */
export class Exposition {
  readonly #writer: PrometheusWriter;
  readonly #commonLabels: Labels;

  constructor(commonLabels: Labels = {}) {
    this.#writer = new PrometheusWriter(commonLabels);
    this.#commonLabels = commonLabels;
  }

  gauge(name: string, help: string, value: number | readonly (readonly [Labels, number])[]): void {
    this.#writeSamples(name, 'gauge', help, value);
  }

  counter(name: string, help: string, value: number | readonly (readonly [Labels, number])[]): void {
    this.#writeSamples(name, 'counter', help, value);
  }

  histogram(name: string, help: string, value: Histogram | readonly (readonly [Labels, Histogram])[]): void {
    const addSample = this.#declareFamily('histogram', name, help);
    const series = Array.isArray(value) ? (value as readonly (readonly [Labels, Histogram])[]) : [[{}, value] as const];
    for (const [labels, histogram] of series as readonly (readonly [Labels, Histogram])[]) {
      const counts = histogram.cumulative();
      histogram.bounds.forEach((bound, i) =>
        addSample({ ...labels, le: String(bound) }, counts[i] as number, '_bucket'),
      );
      addSample({ ...labels, le: '+Inf' }, histogram.count, '_bucket');
      addSample(labels, histogram.sum, '_sum');
      addSample(labels, histogram.count, '_count');
    }
  }

  toString(): string {
    return this.#writer.toString();
  }

  #declareFamily(type: 'counter' | 'gauge' | 'histogram', name: string, help: string): AddSample {
    const addSample = this.#writer.family(type, name, help);
    return (labels, value, suffix) => {
      const takenLabel = Object.keys(labels).find((label) => Object.hasOwn(this.#commonLabels, label));
      if (takenLabel !== undefined) {
        const message = `The metric ${name} has the label "${takenLabel}" itself. Choose another name in options.labels.`;
        throw new OperationError('InvalidRequest', 'notApplied', message);
      }
      addSample(labels, value, suffix);
    };
  }

  #writeSamples(
    name: string,
    type: 'counter' | 'gauge',
    help: string,
    value: number | readonly (readonly [Labels, number])[],
  ): void {
    const addSample = this.#declareFamily(type, name, help);
    if (typeof value === 'number') return addSample({}, value);
    for (const [labels, sample] of value) addSample(labels, sample);
  }
}

/** Returns the body of the response to `GET /metrics`. */
export function formatMetrics(sources: readonly MetricSource[], commonLabels?: Labels): string {
  const out = new Exposition(commonLabels);
  for (const source of sources) source(out);
  return out.toString();
}
