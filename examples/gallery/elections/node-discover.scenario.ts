import { createElectionScenario } from './scenario.ts';

export default await createElectionScenario('node-discover');
