/** Runs fleets beside the page. One takes a few tenths of a second. */
import { type FleetOptions, simulateFleet } from '@polder/resilience/fleet';

addEventListener('message', ({ data }: MessageEvent<FleetOptions>) => postMessage(simulateFleet(data)));
