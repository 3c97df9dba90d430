/** The members' addresses. They are on loopback unless a scenario sets NETWORK to its simulated network's prefix. */
const network = process.env.NETWORK ?? '127.0.0.';

export const member = Number(process.env.MEMBER);
export const addressOf = (number) => `${network}${number}`;
export const own = addressOf(member);
export const all = [1, 2, 3].map(addressOf);
export const others = all.filter((address) => address !== own);
