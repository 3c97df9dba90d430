/** Types for the parts of the untyped npm package `vectorclock` that the benchmarks use. */
declare module 'vectorclock' {
  const vectorclock: {
    compare(a: Record<string, number>, b: Record<string, number>): number;
    merge(a: Record<string, number>, b: Record<string, number>): Record<string, number>;
  };
  export default vectorclock;
}
