// Package pgclient has the rules that clusters, outboxes and sinks add to pgx. They keep the meaning of an address the
// same across versions of pgx, which a user's program may update.
//
// Invariants:
//
//  1. pgx reads only quoted pairs of names and values, and never a URL.
//  2. No error repeats an address.
//  3. Default files are in the home directory of the account, even if HOME is unset or differs.
//  4. All clients take the same parameters of libpq, and override the same defaults of a database.
//  5. The socket of an abandoned statement stays open until its cancel request has arrived, or for CancelWait.
package pgclient
