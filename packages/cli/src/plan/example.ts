/** The plan that `polder plan` uses if no file is given: three regions with one member each. */
export const EXAMPLE_PLAN = {
  regions: [
    { name: 'ireland', members: 1, load: 5 },
    { name: 'virginia', members: 1, load: 3 },
    { name: 'singapore', members: 1, load: 2 },
  ],
  roundTripMs: [
    [0.5, 68, 176],
    [68, 0.5, 216],
    [176, 216, 0.5],
  ],
  jitter: 0.1,
  client: 0.25, // Latency between a client and its region, in milliseconds.
  diskWriteMs: [0.15, 0.3],
  reads: 0.8,
  levels: {
    reads: { weak: 0.1, eventual: 0.4, causal: 0.3, strong: 0.2 },
    writes: { weak: 0.1, eventual: 0.4, causal: 0.3, strong: 0.2 },
  },
  keys: { count: 1_000, skew: 0.9 },
  perSecond: 15,
  roaming: 0.02, // Fraction of requests that a client makes from another region.
  timeoutMs: 2_000,
  faults: { memberDown: 0.01, outageSeconds: 2, regionsCut: 0.01, cutSeconds: 2, stall: 0.001, stallMs: 200 },
  requests: 20_000,
  seed: 1,
};
