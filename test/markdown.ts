export { anchorOf } from '@polder/test-support/markdown';
