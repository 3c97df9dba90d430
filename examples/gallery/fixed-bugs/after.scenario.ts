import { createBugScenario } from './bugs.ts';

export default await createBugScenario(process.env['BUG'] ?? '', 'after');
