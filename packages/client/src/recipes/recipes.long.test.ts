import { recipeContract } from '@polder/test-support/contracts/recipe-contract';
import { createMemberWorld, createVirtualWorld } from '../../test/worlds.ts';

recipeContract('a member in this process', createMemberWorld);
recipeContract('a server in virtual time', createVirtualWorld);
