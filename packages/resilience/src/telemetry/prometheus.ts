import { checkInspectable } from '../base/options.ts';
import type { PipelineInspection } from '../pipeline/pipeline.ts';
import { type PrometheusLabels, PrometheusWriter } from './prometheus-writer.ts';

/** A source of pipeline states: a registry, or any object that inspects a custom set of pipelines. */
export interface Inspectable {
  inspect(): readonly PipelineInspection[];
}

/**
 * Renders the state of every pipeline in Prometheus's text format (version 0.0.4). Exporting adds no overhead to the
 * pipelines' calls.
 */
export function prometheusText(source: Inspectable): string {
  checkInspectable(source, 'prometheusText');
  const writer = new PrometheusWriter();
  for (const pipeline of source.inspect()) {
    addCounters(writer, pipeline);
    for (const policy of pipeline.policies) {
      addPolicy(writer, { pipeline: pipeline.name, policy: policy.name }, policy.kind, policy.state);
    }
  }
  return writer.toString();
}

function addCounters(writer: PrometheusWriter, { name, counters, inFlight, isolated }: PipelineInspection): void {
  const labels = { pipeline: name };
  const addCounter = (metric: string, help: string, value: number, extraLabels: PrometheusLabels = {}): void =>
    writer.family('counter', `resilience_${metric}_total`, help)({ ...labels, ...extraLabels }, value);
  addCounter('calls', 'Calls that ended, by outcome.', counters.succeeded, { outcome: 'success' });
  addCounter('calls', 'Calls that ended, by outcome.', counters.failed, { outcome: 'failure' });
  addCounter('retries', 'Attempts after the first.', counters.retries);
  addCounter('timeouts', 'Calls and attempts ended by a timeout.', counters.timeouts);
  addCounter('hedges', 'Hedged attempts started.', counters.hedges);
  addCounter('coalesced', 'Calls coalesced with a call already in flight.', counters.coalesced);
  addCounter('degraded', 'Calls answered by a fallback or a stale cache.', counters.degraded);
  for (const [code, value] of Object.entries(counters.refused)) {
    addCounter('refused', 'Calls refused by a policy, by code.', value, { code });
  }
  writer.family('gauge', 'resilience_calls_in_flight', 'Calls in flight.')(labels, inFlight);
  writer.family('gauge', 'resilience_isolated', '1 while the pipeline is isolated.')(labels, isolated ? 1 : 0);
}

const BREAKER_STATES = ['closed', 'open', 'half-open', 'isolated'];

/** Exports numeric fields as gauges. A breaker gets one gauge per state, which is 1 for the current state. */
function addPolicy(
  writer: PrometheusWriter,
  labels: PrometheusLabels,
  kind: string,
  state: Readonly<Record<string, unknown>>,
): void {
  const prefix = `resilience_${snakeCase(kind)}`;
  for (const [field, value] of Object.entries(state)) {
    if (typeof value === 'number') {
      writer.family('gauge', `${prefix}_${snakeCase(field)}`, `The ${field} of a ${kind}.`)(labels, value);
    } else if (kind === 'breaker' && field === 'state') {
      for (const stateName of BREAKER_STATES) {
        const gaugeValue = stateName === value ? 1 : 0;
        writer.family(
          'gauge',
          `${prefix}_state`,
          '1 for the state that a breaker is in.',
        )({ ...labels, state: stateName }, gaugeValue);
      }
    }
  }
}

function snakeCase(name: string): string {
  return name.replace(/-/g, '_').replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
