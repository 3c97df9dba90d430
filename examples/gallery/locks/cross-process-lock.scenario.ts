import { createLockScenario } from './scenario.ts';

export default await createLockScenario('cross-process-lock');
