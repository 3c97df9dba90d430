type ObjectsOf<Value> = unknown extends Value
  ? Value & Record<string, unknown>
  : Exclude<Value, string | number | boolean | null | undefined | readonly unknown[]>;

/** Whether a value is an object other than an array, like a JSON object. */
export function isObject<Value>(value: Value): value is Value & ObjectsOf<Value> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
