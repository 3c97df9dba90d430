export { root, text } from '@polder/test-support/tree';
