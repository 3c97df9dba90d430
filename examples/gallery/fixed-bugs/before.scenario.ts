import { scenarioOf } from './bugs.ts';

export default await scenarioOf(process.env['BUG'] ?? '', 'before');
