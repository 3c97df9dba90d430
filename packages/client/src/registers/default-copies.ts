/** A write whose caller has not chosen a weaker guarantee must survive the loss of its member. */
export function withDefaultCopies<Options extends { readonly level?: unknown; readonly copies?: unknown }>(
  options: Options,
): Options {
  return (options.level ?? options.copies) === undefined ? { ...options, copies: 'majority' } : options;
}
