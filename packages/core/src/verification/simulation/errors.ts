/** The errors that end a run early: an invariant violation, a bug in the scenario, or a crash of a member. */

import { brandClass } from '../../base/brand.ts';
import { PolderError } from '../../base/error.ts';
import type { Activity, ViolationDetails } from './protocol.ts';

/** An invariant violation: which invariant was violated, how, and when. */
export class Violation extends Error {
  override readonly name = 'Violation';
  /** The name of the violated invariant. */
  readonly rule: string;
  /** Describes what happened, without the invariant's name. */
  readonly sentence: string;
  readonly atUs: number;
  readonly details: ViolationDetails | undefined;

  constructor(rule: string, sentence: string, atUs: number, cause?: unknown, details?: ViolationDetails) {
    super(`${rule}: ${sentence}`, { cause });
    this.rule = rule;
    this.sentence = sentence;
    this.atUs = atUs;
    this.details = details;
  }

  static {
    brandClass(this, 'Violation');
  }
}

/** The invariant name under which `simulate(body)` reports an error thrown by the test body. Traces store this name. */
export const TEST_BODY_RULE = 'The test';

/**
 * Returns a headline such as `Seed 4 violates the invariant "No crash"`, or `This violates the invariant "No crash"` if
 * there is no seed.
 */
export function describeViolation(rule: string, seed?: number): string {
  if (rule === TEST_BODY_RULE) return seed === undefined ? 'The test fails' : `The test fails with seed ${seed}`;
  return `${seed === undefined ? 'This' : `Seed ${seed}`} violates the invariant "${rule}"`;
}

/**
 * Thrown if a user-supplied function of the scenario misbehaves. This is not a bug in the protocol, so the remaining
 * seeds are not run.
 */
export class ScenarioError extends PolderError {
  static {
    brandClass(this, 'ScenarioError');
  }
}

/** Throws because a user-supplied function returned an invalid value. `expected` describes a valid value. */
export function rejectReturnValue(name: string, returnValue: unknown, expected: string): never {
  const requirement = isPromise(returnValue) ? 'it cannot be asynchronous, and must return' : 'it must return';
  throw new ScenarioError('NotAnAnswer', `${name} returned ${describeValue(returnValue)}: ${requirement} ${expected}`);
}

/** Returns the result of a scenario's predicate. Throws unless it is a boolean. */
export function requireBoolean(name: string, returnValue: unknown): boolean {
  return typeof returnValue === 'boolean' ? returnValue : rejectReturnValue(name, returnValue, 'true or false');
}

export function isPromise(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';
}

/**
 * Throws if a value would not survive a JSON round trip. The error message gives the path to the offending field,
 * starting with `name`. `usageClause` is a subject and verb for that message: "Member 1 sends" yields "Member 1 sends
 * it, but …".
 */
export function requirePlainJson(value: unknown, name: string, usageClause: string): void {
  const invalidPart = findNonJson(value);
  if (invalidPart === null) return;
  const path =
    name +
    invalidPart.path.slice(0, MAX_PATH_SEGMENTS).join('') +
    (invalidPart.path.length > MAX_PATH_SEGMENTS ? ' …' : '');
  const reason = `${usageClause} it, but it would not survive JSON serialization`;
  throw new ScenarioError(
    'NotPlainJson',
    `${path}: ${invalidPart.description}. ${reason}: use ${invalidPart.suggestion}`,
  );
}

function describeValue(value: unknown): string {
  if (isPromise(value)) return 'a promise';
  const invalidPart = findNonJson(value);
  if (invalidPart !== null && invalidPart.path.length === 0) return invalidPart.description;
  const text = invalidPart === null ? JSON.stringify(value) : 'an object';
  return text.length > 80 ? `${text.slice(0, 80)} …` : text;
}

/** The first part of a value that is not plain JSON. */
interface NonJsonPart {
  readonly path: string[];
  readonly description: string;
  readonly suggestion: string;
}

const MAX_PATH_SEGMENTS = 8;
const MAX_DEPTH = 1_000;

/** Finds the first part of a value that would not survive a JSON round trip. Paths are built only on failure. */
function findNonJson(value: unknown, depth = 0): NonJsonPart | null {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return null;
    case 'number':
      if (Object.is(value, -0)) return createNonJsonPart('-0', '0');
      return Number.isFinite(value) ? null : createNonJsonPart(String(value), 'null or a finite number');
    case 'object':
      return value === null ? null : findNonJsonInObject(value, depth);
    case 'undefined':
      return createNonJsonPart('undefined', 'null, or leave the field out');
    default:
      return createNonJsonPart(`a ${typeof value}`, 'a number or a string that represents it');
  }
}

function findNonJsonInObject(value: object, depth: number): NonJsonPart | null {
  if (depth > MAX_DEPTH) return createNonJsonPart('a cycle', 'a name or a number that refers to the object');
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const invalidPart = findNonJson(value[i], depth + 1);
      if (invalidPart !== null) return prependPath(`[${i}]`, invalidPart);
    }
    return null;
  }
  const prototype: unknown = Object.getPrototypeOf(value);
  // Avoid comparing with `Object.prototype`, because test runners use several realms, each with its own copy of it.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    const name = value.constructor?.name || 'class instance';
    return createNonJsonPart(
      /^[AEIOU]/.test(name) ? `an ${name}` : `a ${name}`,
      SUGGESTION_BY_CLASS[name] ?? 'a plain object',
    );
  }
  for (const name of Object.keys(value)) {
    const invalidPart = findNonJson((value as Readonly<Record<string, unknown>>)[name], depth + 1);
    if (invalidPart !== null) return prependPath(`.${name}`, invalidPart);
  }
  return null;
}

const SUGGESTION_BY_CLASS: Readonly<Record<string, string>> = {
  Map: 'a plain object or a list of pairs',
  Set: 'a list',
  Date: 'its number of milliseconds',
};

function createNonJsonPart(description: string, suggestion: string): NonJsonPart {
  return { path: [], description, suggestion };
}

function prependPath(segment: string, invalidPart: NonJsonPart): NonJsonPart {
  invalidPart.path.unshift(segment);
  return invalidPart;
}

/** Maximum length of a callback argument in a failure report. */
const MAX_ARGUMENT_LENGTH = 200;

/**
 * Describes the error, its location and the running callback: `TypeError: … at mine.ts:26:12, in onMessage(3, {…})`.
 */
export function describeCrash(error: unknown, callback: string): string {
  const summary = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  const location = error instanceof Error ? findUserLocation(error.stack ?? '', new Error('here').stack ?? '') : null;
  const callbackSuffix = callback === '' ? '' : `, in ${callback}`;
  return `${summary}${location === null ? '' : ` at ${location}`}${callbackSuffix}`;
}

/** Returns a call as it would be written in code: `onMessage(3, {"type":"ask"})`. */
export function describeCallback({ name, args }: Extract<Activity, { type: 'callback' }>): string {
  const formattedArgs = args.map((argument) => {
    const text = JSON.stringify(argument) ?? 'undefined';
    return text.length <= MAX_ARGUMENT_LENGTH ? text : `${text.slice(0, MAX_ARGUMENT_LENGTH)}…`;
  });
  return `${name}(${formattedArgs.join(', ')})`;
}

/**
 * Returns the first stack frame outside this package, because user code is the most likely cause. If all frames
 * are inside the package, as with bugs in Polder's own protocols, returns the top frame. Only the file's base name is
 * used, because traces store the message and must not depend on the machine.
 */
function findUserLocation(stack: string, ownStack: string): string | null {
  const locations = parseStack(stack);
  const thisFile = parseStack(ownStack)[0]?.file ?? '';
  const root = thisFile.slice(0, Math.max(0, thisFile.lastIndexOf('/verification/simulation/')));
  const userFrame = locations.find(
    ({ file }) => !file.startsWith('node:') && (root === '' || !file.startsWith(`${root}/`)),
  );
  const location = userFrame ?? locations[0];
  return location === undefined
    ? null
    : `${location.file.slice(location.file.lastIndexOf('/') + 1)}:${location.position}`;
}

function parseStack(stack: string): { readonly file: string; readonly position: string }[] {
  return stack.split('\n').flatMap((line) => {
    // V8 writes `at name (file:1:2)` or `at file:1:2`, other engines `name@file:1:2`.
    const [, file, position] = /^(?:\s*at (?:.*\()?|[^@]*@)(.+?):(\d+:\d+)\)?$/.exec(line) ?? [];
    return file === undefined || position === undefined ? [] : [{ file: normalizePath(file), position }];
  });
}

/**
 * Normalizes a file URL or a Windows path. Also drops the query that test runners append, which differs from run to run.
 */
function normalizePath(file: string): string {
  return file
    .replace(/^file:\/\/|\?[^/]*$/g, '')
    .replaceAll('\\', '/')
    .replace(/^\/(?=[a-z]:)/i, '');
}
