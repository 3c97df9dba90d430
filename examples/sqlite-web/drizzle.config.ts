/** The configuration of drizzle-kit. It only generates migrations: the application runs them. */
export default { dialect: 'sqlite', schema: './schema.ts', out: './drizzle' };
