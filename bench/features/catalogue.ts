import { COMMAND_FEATURES } from './command-features.ts';
import { EMBEDDED_FEATURES } from './embedded-features.ts';
import type { Feature } from './feature.ts';
import { GATEWAY_FEATURES } from './gateway-features.ts';
import { QUEUE_FEATURES } from './queue-features.ts';
import { STORE_FEATURES } from './store-features.ts';

const FEATURES_BY_INTERFACE = {
  client: { ...STORE_FEATURES, ...QUEUE_FEATURES },
  embedded: EMBEDDED_FEATURES,
  gateway: GATEWAY_FEATURES,
  command: COMMAND_FEATURES,
};

/** The rows, by names such as `client/put`. */
export const FEATURES: ReadonlyMap<string, Feature> = new Map(
  Object.entries(FEATURES_BY_INTERFACE).flatMap(([interfaceName, features]) =>
    Object.entries(features).map(([name, feature]) => [`${interfaceName}/${name}`, feature]),
  ),
);
