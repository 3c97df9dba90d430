/** Lets Node's `console.log` show a class whose state is private: its name, and then what `describe` returns. */
export function printAs<Instance>(
  Class: { readonly name: string; readonly prototype: Instance },
  describe: (instance: Instance) => unknown,
): void {
  Object.defineProperty(Class.prototype, Symbol.for('nodejs.util.inspect.custom'), {
    value(this: Instance, _depth: number, options: object, inspect: (value: unknown, options: object) => string) {
      return `${Class.name} ${inspect(describe(this), options)}`;
    },
  });
}
