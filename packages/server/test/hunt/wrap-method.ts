/** Replaces a method. `around` gets a function that calls the original, and then the arguments. */
export function wrapMethod(target, name, around) {
  const original = target[name];
  target[name] = function (...args) {
    return around.call(this, () => original.apply(this, args), ...args);
  };
}
