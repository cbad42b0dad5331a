// The application: bookings of accounts in a SQLite file. It knows nothing of replication, except that it stores the
// index of each account's last entry in the same transaction as the change.
import { DatabaseSync } from "node:sqlite";

const SCHEMA = `
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = NORMAL; -- a power cut may take the last transactions; the log delivers them again
  CREATE TABLE IF NOT EXISTS accounts (name TEXT PRIMARY KEY, applied INTEGER, log_id INTEGER, balance INTEGER);
  CREATE TABLE IF NOT EXISTS bookings (account TEXT, number INTEGER, amount INTEGER, accepted INTEGER,
    PRIMARY KEY (account, number));
`;

/** Returns a function that makes all changes of `change`, or none. */
function inTransaction(db, change) {
  return (...args) => {
    db.exec("BEGIN");
    try {
      change(...args);
      db.exec("COMMIT");
    } finally {
      if (db.isTransaction) db.exec("ROLLBACK");
    }
  };
}

/** @returns {Pick<import("plogdb").StateMachineOptions, "appliedIndex" | "apply" | "snapshot" | "restore">} */
export function openLedger(path) {
  const db = new DatabaseSync(path);
  db.exec(SCHEMA);
  const getAccount = db.prepare("SELECT applied, log_id, balance FROM accounts WHERE name = ?");
  const putAccount = db.prepare("REPLACE INTO accounts VALUES (?, ?, ?, ?)");
  const getBookings = db.prepare("SELECT number, amount, accepted FROM bookings WHERE account = ? ORDER BY number");
  const addBooking = db.prepare("INSERT INTO bookings VALUES (?, ?, ?, ?)");
  const dropBookings = db.prepare("DELETE FROM bookings WHERE account = ?");
  const accountOf = (name) => getAccount.get(name) ?? { applied: 0, log_id: 0, balance: 0 };

  return {
    appliedIndex(name) {
      const { applied, log_id } = accountOf(name);
      return { index: applied, logId: log_id };
    },

    // A booking that would overdraw the account is refused. So the result depends on the order of the entries.
    apply: inTransaction(db, (name, index, entry, logId) => {
      const amount = Number(Buffer.from(entry).toString());
      const { balance } = accountOf(name);
      const isAccepted = balance + amount >= 0;
      addBooking.run(name, index, amount, Number(isAccepted));
      putAccount.run(name, index, logId, isAccepted ? balance + amount : balance);
    }),

    snapshot: (name) => JSON.stringify({ balance: accountOf(name).balance, bookings: getBookings.all(name) }),

    restore: inTransaction(db, (name, index, snapshot, logId) => {
      const { balance, bookings } = JSON.parse(Buffer.from(snapshot).toString());
      dropBookings.run(name);
      for (const { number, amount, accepted } of bookings) addBooking.run(name, number, amount, accepted);
      putAccount.run(name, index, logId, balance);
    }),
  };
}
