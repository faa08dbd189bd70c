// Package query adds read-only SQL to a server: POST /v1/query, the command holdfast sql, and the
// console's last screen. It contains SQLite, which is large, so a program opts in:
//
//	server.Main(app, query.SQL())
//
// Invariants:
//
//  1. A query is one SELECT in an empty database in memory. It changes nothing and opens no file.
//  2. A query is answered within 10 seconds, with at most 10,000 rows and 16 MiB.
//  3. At most four queries run at once, and SQLite allocates at most 256 MiB for them together.
//  4. One pass over a table shows each partition at one moment, and does not stop it. For a view, each page does.
//  5. The value of a parameter never becomes a part of the text.
//  6. With a condition on its group, a view is read only where its group and order match.
//
// SQLite has one limit of memory for a process. While a query runs, it also covers other databases
// that the program has opened with modernc.org/sqlite. The guide is docs/guide/how-to/query.md.
package query
