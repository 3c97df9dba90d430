/** What Polder's other packages need. These names are not public, and may change in any release. */

export { type ContentionJitter, simulateContention } from './contention.ts';
export { BROWNOUT, type FleetOptions, type FleetPolicies, type FleetSample, simulateFleet } from './fleet.ts';
