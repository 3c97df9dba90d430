import { misconfigured } from '../base/options.ts';
import { type Pipeline, type PipelineInspection, pipeline } from '../pipeline/pipeline.ts';
import type { AnyPolicy, RequiredOptionsOf, RunOptionName, SubstituteOf } from '../pipeline/policy.ts';

/** Keeps pipelines by name, for inspection and metrics. */
export class Registry {
  readonly #pipelines = new Map<string, Pipeline<unknown, RunOptionName>>();

  /** Creates and registers a pipeline. Throws MISCONFIGURED if the name is taken. */
  pipeline<const Policies extends readonly [AnyPolicy, ...AnyPolicy[]]>(
    name: string,
    ...policies: Policies
  ): Pipeline<SubstituteOf<Policies[number]>, RequiredOptionsOf<Policies[number]>> {
    if (this.#pipelines.has(name)) {
      throw misconfigured(`A pipeline named "${name}" already exists. Reuse it, or choose another name.`);
    }
    const newPipeline = pipeline(name, ...policies);
    this.#pipelines.set(name, newPipeline as unknown as Pipeline<unknown, RunOptionName>);
    return newPipeline;
  }

  get(name: string): Pipeline<unknown, RunOptionName> | undefined {
    return this.#pipelines.get(name);
  }

  remove(name: string): boolean {
    return this.#pipelines.delete(name);
  }

  /** Returns the current state of every pipeline as plain data, in order of creation. */
  inspect(): PipelineInspection[] {
    return Array.from(this.#pipelines.values(), (each) => each.inspect());
  }
}

export function registry(): Registry {
  return new Registry();
}
