/** Writes a trace as JSON, and reads it back. A run needs neither, so the lab's first load leaves this module out. */
import { checkArgument, STRING } from '../../../base/argument-checks.ts';
import { PolderError } from '../../../base/error.ts';
import { TRACE } from '../argument-validators.ts';
import { type ScriptStep, TRACE_VERSIONS, type Trace } from './trace.ts';

/** Writes a trace as JSON, with one line for each step and each frame. */
export function formatTrace(trace: Trace): string {
  checkArgument(TRACE, trace, 'trace', 'formatTrace(scenario.record(7).trace)');
  const { script, frames, ...header } = trace;
  const formatLines = (items: readonly unknown[]): string =>
    items.map((item) => `    ${JSON.stringify(item)}`).join(',\n');
  const headerJson = JSON.stringify(header, null, 2).slice(0, -2);
  return `${headerJson},\n  "script": [\n${formatLines(script)}\n  ],\n  "frames": [\n${formatLines(frames)}\n  ]\n}\n`;
}

/** Reads a trace from JSON. Throws `MalformedTrace`. */
export function parseTrace(text: string): Trace {
  if (!ArrayBuffer.isView(text))
    checkArgument(STRING, text, 'text', "parseTrace(readFileSync('bug.trace.json', 'utf8'))");
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (cause) {
    throw malformedTraceError('is not JSON', cause);
  }
  if (typeof parsed !== 'object' || parsed === null) throw malformedTraceError('is not an object');
  const trace = parsed as Partial<Record<keyof Trace, unknown>>;
  if (trace.polder !== 'trace') throw malformedTraceError('does not say "polder": "trace"');
  if (!TRACE_VERSIONS.some((version) => version === trace.version)) {
    throw malformedTraceError(`has version ${String(trace.version)}, not 1 to ${TRACE_VERSIONS.length}`);
  }
  for (const field of ['seed', 'members', 'troubleUs'] as const) {
    if (!Number.isSafeInteger(trace[field])) throw malformedTraceError(`has no ${field}`);
  }
  if (!Number.isSafeInteger(trace.edition ?? 1)) throw malformedTraceError('has an edition that is not an integer');
  for (const field of ['script', 'frames', 'hashes'] as const) {
    if (!Array.isArray(trace[field])) throw malformedTraceError(`has no list of ${field}`);
  }
  for (const [i, step] of (trace.script as Partial<ScriptStep>[]).entries()) {
    const problem = validateStep(step);
    if (problem !== null) throw malformedTraceError(`has an invalid step ${i} in its script: ${problem}`);
  }
  return trace as Trace;
}

const INTEGER_OPERATION_FIELDS = ['client', 'member', 'timeoutUs'] as const;

function validateStep(step: Partial<ScriptStep>): string | null {
  if (!Number.isSafeInteger(step.atUs)) return 'atUs is not an integer';
  if (step.do === 'fault') return typeof step.fault?.type === 'string' ? null : 'it has no fault';
  if (step.do !== 'operation' || step.operation === undefined) return 'it is neither an operation nor a fault';
  const { operation } = step;
  const missingField = INTEGER_OPERATION_FIELDS.find((name) => !Number.isSafeInteger(operation[name]));
  return missingField === undefined ? null : `its operation has no ${missingField}`;
}

function malformedTraceError(problem: string, cause?: unknown): PolderError {
  return new PolderError('MalformedTrace', `the trace ${problem}: use a file written by \`polder hunt\``, {
    cause,
  });
}
