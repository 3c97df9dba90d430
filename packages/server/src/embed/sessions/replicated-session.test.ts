import { crc32c } from '@polder/core';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { abortError, noSpaceError, OperationError } from '../../base/errors.ts';
import { encodePlain } from './envelope.ts';
import { ReplicatedSession } from './replicated-session.ts';
import { SessionRecords } from './session-records.ts';

const CODEC = { encode: (command) => encodePlain(Uint8Array.of(command)), decode: ([position]) => position };

/** The real dedup table in front of a list, with a network that does what `fate` says. */
class Cluster {
  executed = [];
  delayed = [];
  fate = 'answered';
  #records = new SessionRecords();

  constructor() {
    this.#records.open(1);
  }

  open(savedToken) {
    const token = JSON.parse(savedToken ?? '{"id":"1","settled":0}');
    return new ReplicatedSession(this.#propose, CODEC, token, savedToken === undefined);
  }

  #propose = async (envelope, { signal }) => {
    if (signal?.aborted) throw abortError(signal, false);
    if (this.fate === 'rejected') throw noSpaceError();
    if (this.fate === 'answered') return { value: this.execute(envelope) };
    if (this.fate === 'unanswered') this.execute(envelope);
    else this.delayed.push(envelope);
    throw new OperationError('Aborted', 'unknown', 'No answer came.');
  };

  execute({ sequence, command }) {
    const checksum = crc32c(command);
    const verdict = this.#records.classify(1, sequence, checksum);
    if (verdict.type === 'duplicate') return { type: 'result', result: verdict.result, repeats: 'another' };
    if (verdict.type !== 'new') return verdict;
    const result = Uint8Array.of(this.executed.push(command[0]));
    this.#records.record(1, { sequence, checksum, proposer: null, isProposerReplicated: false }, result);
    return { type: 'result', result };
  }
}

const STEP = fc.record({
  fate: fc.constantFrom('answered', 'answered', 'rejected', 'unanswered', 'delayed'),
  isAborted: fc.constantFrom(false, false, false, true),
  next: fc.constantFrom('go on', 'go on', 'give up', 'crash', 'hand over'),
  saysRetry: fc.boolean(),
  deliversLate: fc.boolean(),
});

/** Follows the manual, and returns the last outcome of each command. `toCommand` maps their numbers to their bytes. */
async function runProgram(cluster, steps, toCommand) {
  const outcomes = [];
  let session = cluster.open();
  let saved = null;
  // Whether the next call must, may or cannot have the option `retry`.
  let retry = 'cannot';
  for (const { fate, isAborted, next, saysRetry, deliversLate } of steps) {
    if (saved === null) outcomes.push(null);
    saved ??= JSON.stringify(session.token);
    cluster.fate = fate;
    const signal = isAborted ? AbortSignal.abort() : undefined;
    const options = { signal, retry: retry === 'must' || (retry === 'may' && saysRetry) };
    const outcome = await session.propose(toCommand(outcomes.length), options).catch((error) => {
      expect(error.code).toMatch(/^(NoSpace|Aborted|Unknown)$/);
      return error.outcome;
    });
    outcomes[outcomes.length - 1] = outcome;
    if (deliversLate) for (const envelope of cluster.delayed.splice(0).reverse()) cluster.execute(envelope);
    if (outcome === 'unknown') retry = 'must';
    else if (outcome === 'notApplied') retry = 'may';
    if (next === 'hand over' && typeof outcome !== 'number') saved = JSON.stringify(session.token);
    if (next === 'crash' || next === 'hand over') {
      session = cluster.open(saved);
      retry = 'may';
    } else if (next === 'give up' || typeof outcome === 'number') {
      saved = null;
      retry = 'cannot';
    }
  }
  for (const envelope of cluster.delayed) cluster.execute(envelope);
  return outcomes;
}

const checkPrograms = (check) =>
  fc.assert(fc.asyncProperty(fc.array(STEP, { maxLength: 12 }), check), { numRuns: 500 });

test('through rejections, lost answers and resumptions, commands run in order, at most once, and as reported', () =>
  checkPrograms(async (steps) => {
    const cluster = new Cluster();
    const outcomes = await runProgram(cluster, steps, (number) => number);
    const { executed } = cluster;
    expect(executed).toEqual([...new Set(executed)].toSorted((a, b) => a - b));
    for (const [index, outcome] of outcomes.entries())
      if (outcome !== 'unknown') expect(executed.indexOf(index + 1) + 1 || 'notApplied').toBe(outcome);
  }));

test('equal commands run as often as their outcomes allow', () =>
  checkPrograms(async (steps) => {
    const cluster = new Cluster();
    const outcomes = await runProgram(cluster, steps, () => 7);
    const results = outcomes.filter((outcome) => typeof outcome === 'number');
    expect(new Set(results).size).toBe(results.length);
    expect(cluster.executed.length).toBeLessThanOrEqual(outcomes.filter((outcome) => outcome !== 'notApplied').length);
  }));
