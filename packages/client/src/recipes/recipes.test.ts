import { recipeContract } from '@polder/test-support/contracts/recipe-contract';
import { memberWorld, virtualWorld } from '../testing/worlds.ts';

recipeContract('a member in this process', memberWorld);
recipeContract('a server in virtual time', virtualWorld);
