import { createLockScenario } from './scenario.ts';

export default await createLockScenario('proper-lockfile');
