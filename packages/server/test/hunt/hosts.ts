/** The machines of the store's scenarios. The simulation numbers the services first, and the operator last. */
export const SERVICE_COUNT = 2;
/** The fourth host is a spare, until the operator adds a member. */
export const HOSTS = ['m1', 'm2', 'm3', 'm4'];
export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;
export const FIRST_CLUSTER = 'first';
export const RESTORED_CLUSTER = 'restored';
