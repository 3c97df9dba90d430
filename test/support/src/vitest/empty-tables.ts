/** Makes `each` and `for` throw if their table is empty. Vitest would define no test, and report nothing. */
import { describe, test } from 'vitest';

type DefineCases = (this: unknown, cases: readonly unknown[], ...rest: unknown[]) => unknown;
type TableApi = Record<'each' | 'for', DefineCases>;

for (const api of [test, describe] as unknown as (TableApi & { readonly fn: TableApi })[]) {
  for (const method of ['each', 'for'] as const) {
    const defineCases = api[method];
    api[method] = function (cases, ...rest) {
      if (cases.length === 0) throw new Error(`The table of .${method} is empty, so nothing is tested. Give it cases.`);
      return defineCases.call(this, cases, ...rest);
    };
    // Chains such as `test.concurrent` copy their methods from `fn`.
    api.fn[method] = api[method];
  }
}
