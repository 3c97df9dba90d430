/**
 * Makes `instanceof` accept the instances of every copy of a class. A program has several copies of a module if it
 * bundles only some packages, or if its loader keeps `require` and `import` apart, as tsx does.
 */
export function brandClass(Class: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`polder.${name}`);
  Object.defineProperty(Class.prototype, brand, { value: true });
  Object.defineProperty(Class, Symbol.hasInstance, {
    value(this: unknown, value: Record<symbol, unknown> | null | undefined): boolean {
      // A subclass inherits this method.
      return this === Class ? value?.[brand] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
