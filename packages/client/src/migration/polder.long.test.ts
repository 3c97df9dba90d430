import { copyContract } from '@polder/test-support/contracts/copy-contract';
import { startPolder } from '@polder/test-support/proxied-server';

copyContract('from Polder to Polder', [startPolder, startPolder], 2_000);
