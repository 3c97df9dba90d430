/** Uses trial requests to find a body that a route accepts. */
import { exampleByName } from './examples.ts';

export type Fields = Record<string, unknown>;

export interface BodyReply {
  readonly isSuccess: boolean;
  readonly status: number | null;
  readonly text: string;
  /** The paths of fields that the service tried to read but that the body lacked. */
  readonly missingFields: readonly (readonly string[])[];
}

type Send = (body: unknown) => Promise<BodyReply>;

const MAX_ROUNDS = 8;
const MAX_REPAIR_ATTEMPTS = 24;
/** Properties that libraries probe on any object. A read of one does not mean that the service expects such a field. */
const NOT_A_FIELD =
  /^(?:then|to[A-Z]\w*|length|constructor|inspect|nodeType|pipe|buffer|_.*|\$.*|\d+|is[A-Z]\w*(?:Ref|Schema|Joi|Instance|Builder)\w*)$/;
/** How Ajv, class-validator, Joi, Yup and Zod name a missing field. */
const MISSING_FIELD =
  /required property '(\w+)'|"(\w+) (?:must|should) |"(?:\\")?(\w+)(?:\\")? is (?:a )?required|\\?"path\\?":[\s\\n]*\[[\s\\n]*\\?"(\w+)\\?"[\s\\n]*\]/g;

/**
 * Infers a request body, starting from an empty one. Each round sends the body, then adds the fields that the service
 * tried to read or reported as missing. A new field starts as an object, so that reads of nested fields are detected.
 */
export async function inferBody(send: Send): Promise<Fields> {
  const body: Fields = {};
  let newFields: (readonly [Fields, string])[] = [];
  /** Gives an example value to each new field that is still an empty object. Returns how many it filled. */
  const fillLeaves = (): number => {
    const leaves = newFields.filter(([parent, name]) => Object.keys(Object(parent[name])).length === 0);
    for (const [parent, name] of leaves) parent[name] = exampleByName(name);
    return leaves.length;
  };
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const { isSuccess, status, text, missingFields } = await send(body);
    // Once a request succeeds, any fields that are still missing are optional. The first round is an exception: even if
    // the service accepts an empty body, such a body exercises little of its code.
    if (isSuccess && round > 0 && newFields.length === 0) break;
    const errorMatches = status === 400 || status === 422 ? [...text.matchAll(MISSING_FIELD)] : [];
    const missing = missingFields.length > 0 ? missingFields : errorMatches.map((match) => [match.slice(1).join('')]);
    const addedFields = missing.flatMap((path) => addField(body, path));
    const filledCount = fillLeaves();
    newFields = addedFields;
    if (addedFields.length === 0 && filledCount === 0) break;
  }
  fillLeaves();
  return body;
}

/**
 * Tries changing the type of each field, then omitting each field. Returns the first body that succeeds, or undefined.
 */
export async function repairBody(body: unknown, send: Send): Promise<unknown> {
  const retypedVariants = generateVariants(body, (value) => (typeof value === 'string' ? 1 : '1'));
  for (const variant of [...retypedVariants, ...generateVariants(body, () => undefined)].slice(
    0,
    MAX_REPAIR_ATTEMPTS,
  )) {
    if ((await send(variant)).isSuccess) return JSON.parse(JSON.stringify(variant));
  }
  return undefined;
}

/**
 * Returns the variants of a body with one field changed. Credentials are never changed, because a sign-up without them
 * might succeed and yet create an account that cannot log in.
 */
function generateVariants(value: unknown, change: (leaf: unknown) => unknown): unknown[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [change(value)];
  return Object.entries(value)
    .filter(([name]) => !isCredential(name))
    .flatMap(([name, each]) => generateVariants(each, change).map((variant) => ({ ...value, [name]: variant })));
}

export function isCredential(name: string): boolean {
  return /^(?:e_?mail|user_?name|password)$/i.test(name);
}

/** Adds an empty field at `path`. Returns its parent object and name, or [] if the field cannot be added. */
function addField(body: Fields, path: readonly string[]): (readonly [Fields, string])[] {
  const name = path.at(-1) ?? '';
  const parent = path.slice(0, -1).reduce<unknown>((part, step) => Object(part)[step], body);
  // The service may expect a string or an array here, and merely be looking up a method such as `trim`.
  const isMethod = path.length > 1 && [String, Array, Number].some(({ prototype }) => name in prototype);
  if (typeof parent !== 'object' || parent === null || name in parent || isMethod || NOT_A_FIELD.test(name)) return [];
  Reflect.set(parent, name, {});
  return [[parent as Fields, name]];
}
