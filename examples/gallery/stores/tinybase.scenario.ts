import { createConvergenceScenario } from './scenario.ts';

export default await createConvergenceScenario('tinybase');
