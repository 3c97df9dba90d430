/** Makes `instanceof` accept every copy of a class. It repeats `brandClass` of `@polder/core`, which a client lacks. */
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
