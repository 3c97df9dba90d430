/** A shop that keeps its orders in SQLite. It stores an order in two steps, unless `TRANSACTION` is set. */
import { DatabaseSync } from 'node:sqlite';
import express from 'express';

const db = new DatabaseSync('shop.db');
db.exec(`
  PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, customer TEXT);
  CREATE TABLE IF NOT EXISTS items (orderId INTEGER PRIMARY KEY REFERENCES orders, product TEXT);
`);

function storeOrder(customer: string, product: string): number {
  const id = db.prepare('INSERT INTO orders (customer) VALUES (?)').run(customer).lastInsertRowid;
  db.prepare('INSERT INTO items VALUES (?, ?)').run(id, product);
  return Number(id);
}

function inTransaction(work: () => number): number {
  db.exec('BEGIN');
  try {
    const result = work();
    db.exec('COMMIT');
    return result;
  } finally {
    if (db.isTransaction) db.exec('ROLLBACK');
  }
}

const app = express();
app.post('/orders/:customer/:product', ({ params }, response) => {
  const work = (): number => storeOrder(params.customer, params.product);
  response.json(process.env['TRANSACTION'] ? inTransaction(work) : work());
});
app.get('/orders/empty', (_request, response) => {
  response.json(db.prepare('SELECT id FROM orders EXCEPT SELECT orderId FROM items').all());
});
app.listen(80);
