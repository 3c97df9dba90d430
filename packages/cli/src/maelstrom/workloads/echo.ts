import { canonicalJson } from '../protocol.ts';
import {
  type Findings,
  isPresent,
  type Operation,
  readField,
  toFindings,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

export function echoWorkload({ random }: WorkloadOptions): Workload {
  return {
    createSession: (call) => ({
      perform: async ({ value }) =>
        readField(await call({ type: 'echo', echo: value }), 'echo', isPresent, 'the payload'),
    }),
    nextInvocation: () => ({ f: 'echo', value: `Please echo ${random.nextInt(1_000_000)}` }),
    check: checkEcho,
  };
}

export function checkEcho(history: readonly Operation[]): Findings {
  const successful = history.filter((operation) => operation.outcome === 'ok');
  const mismatches = successful.filter(({ value, result }) => canonicalJson(value) !== canonicalJson(result));
  const violations = mismatches
    .slice(0, 3)
    .map(({ node, value, result }) => `${node} was sent ${JSON.stringify(value)} and echoed ${JSON.stringify(result)}`);
  return toFindings(violations, [], { echoed: successful.length, changed: mismatches.length });
}
