import { batchContract } from '@polder/test-support/contracts/batch-contract';
import { connectionContract } from '@polder/test-support/contracts/connection-contract';
import { loginContract } from '@polder/test-support/contracts/login-contract';
import { watchContract } from '@polder/test-support/contracts/watch-contract';
import { startPolder } from '@polder/test-support/proxied-server';

connectionContract('Polder', startPolder);
watchContract('Polder', startPolder);
loginContract('Polder', startPolder);
batchContract('Polder', startPolder);
