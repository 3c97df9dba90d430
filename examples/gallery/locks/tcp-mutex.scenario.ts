import { createLockScenario } from './scenario.ts';

export default await createLockScenario('tcp-mutex');
