import { createElectionScenario } from './scenario.ts';

export default await createElectionScenario('democracy');
