/**
 * Defines better-auth's tables and the application's `note` table. After a change, run `npx drizzle-kit generate` to
 * create a migration.
 */
import { index, integer, primaryKey, sqliteTable, text } from 'drizzle-orm/sqlite-core';

const date = () => integer({ mode: 'timestamp_ms' });
const baseColumns = () => ({ id: text().primaryKey(), createdAt: date().notNull(), updatedAt: date().notNull() });
const userReference = () =>
  text()
    .notNull()
    .references(() => user.id, { onDelete: 'cascade' });

export const user = sqliteTable('user', {
  ...baseColumns(),
  name: text().notNull(),
  email: text().notNull().unique(),
  emailVerified: integer({ mode: 'boolean' }).notNull(),
  image: text(),
});

export const session = sqliteTable(
  'session',
  {
    ...baseColumns(),
    userId: userReference(),
    token: text().notNull().unique(),
    expiresAt: date().notNull(),
    ipAddress: text(),
    userAgent: text(),
  },
  (table) => [index('session_user').on(table.userId)],
);

export const account = sqliteTable(
  'account',
  {
    ...baseColumns(),
    userId: userReference(),
    accountId: text().notNull(),
    providerId: text().notNull(),
    password: text(),
    scope: text(),
    idToken: text(),
    accessToken: text(),
    accessTokenExpiresAt: date(),
    refreshToken: text(),
    refreshTokenExpiresAt: date(),
  },
  (table) => [index('account_user').on(table.userId)],
);

export const verification = sqliteTable(
  'verification',
  { ...baseColumns(), identifier: text().notNull(), value: text().notNull(), expiresAt: date().notNull() },
  (table) => [index('verification_identifier').on(table.identifier)],
);

export const note = sqliteTable(
  'note',
  { userId: userReference(), title: text().notNull(), body: text().notNull(), savedAt: date().notNull() },
  (table) => [primaryKey({ columns: [table.userId, table.title] })],
);
