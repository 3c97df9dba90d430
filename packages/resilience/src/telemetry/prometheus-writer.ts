export type PrometheusLabels = Readonly<Record<string, string>>;

/** Appends one sample to a metric family. Histograms pass the `suffix` of the series, such as `_bucket`. */
export type AddSample = (labels: PrometheusLabels, value: number, suffix?: string) => void;

/** Builds Prometheus's text format (version 0.0.4). Metric families appear in the order of their first use. */
export class PrometheusWriter {
  readonly #families = new Map<string, string[]>();
  readonly #commonLabels: PrometheusLabels;

  constructor(commonLabels: PrometheusLabels = {}) {
    this.#commonLabels = commonLabels;
  }

  /** Declares a metric family unless it exists, and returns the function that adds its samples. */
  family(type: 'counter' | 'gauge' | 'histogram', name: string, help: string): AddSample {
    const lines = this.#families.get(name) ?? [`# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`];
    this.#families.set(name, lines);
    return (labels, value, suffix = '') => {
      const pairs = Object.entries({ ...this.#commonLabels, ...labels }).map(
        ([label, text]) => `${label}="${escapeLabelValue(text)}"`,
      );
      lines.push(`${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}\n`);
    };
  }

  toString(): string {
    return [...this.#families.values()].flat().join('');
  }
}

function escapeLabelValue(text: string): string {
  return text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}
