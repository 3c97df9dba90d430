import { expect, test } from 'vitest';
import { HEADERS, html } from './document.ts';

test.each(['&', '<', '>', '"', "'"])('every %s in a string becomes a character reference', (character) => {
  const reference = `&#${character.charCodeAt(0)};`;
  expect(html`<a title="${character.repeat(2)}">${[[character]]}</a>`.markup).toBe(
    `<a title="${reference}${reference}">${reference}</a>`,
  );
});

test('an object that only looks like markup is not inserted as markup', () => {
  expect(html`${{ markup: '<script>' }}`.markup).not.toContain('<script>');
});

test('the headers forbid external scripts, framing, cross-origin form posts and content sniffing', () => {
  const required = ["default-src 'none'", "form-action 'self'", "base-uri 'none'", "frame-ancestors 'none'"];
  expect(HEADERS['content-security-policy'].split('; ')).toEqual(expect.arrayContaining(required));
  expect(HEADERS).toMatchObject({
    'x-frame-options': 'DENY',
    'x-content-type-options': 'nosniff',
    'cross-origin-resource-policy': 'same-origin',
    'referrer-policy': 'same-origin',
  });
});
