// Package postgres keeps the logs, checkpoints and files of a cluster in one PostgreSQL database.
//
// Open connects a node to the database, and creates the tables if there are none. Each log
// group is a host.Host, which any node may open. The node that acquires a group last is its
// owner; the database refuses writes of all others.
//
// Invariants:
//
//  1. A frame is in the log if and only if its transaction has committed. Append returns nil
//     only after the database has confirmed a commit that is not older than the frame.
//  2. Each write names the epoch of its owner and is refused if there is a newer one.
//  3. A transaction that locks a row of log_group is sent whole, with its commit, so that a
//     node that stops in the middle holds no lock.
//  4. Rows are locked in the order node, log_group, frame. A publication locks its files first.
//  5. An error of the connection does not poison a log: the log connects again and finds out
//     whether the frame was stored. It gives up only if it gets no writer while beats succeed.
//  6. A node uses one timeline. At a server with a later one it is dead, and only removes itself.
//  7. The frames of a list are stored all or none. TryAll waits for no lock, so a log group whose row
//     is locked blocks only the list that the caller repeats it in, while the node has another writer.
//  8. A connection reads or writes a table only after it has applied the settings and read them
//     back. A pooler that shares server processes is refused before one of them gets a setting.
//     Behind a pooler, a beat or a commit of a writer counts only if it has read them back itself.
//  9. A node opens a bounded number of connections, which does not grow with its log groups. Each
//     one reads the files with the password and the certificates anew.
//  10. A parameter of the address is applied, refused by name, or named in a warning. No error or
//     warning has a secret.
//  11. A manifest replaces only an older one, and only while all its files are synced and not dropped.
//     Only the owner drops a file, and never one that the manifest names. Only dropped files lose slices.
//  12. A read or write of a file waits while the database is away, until its host is closed. It uses the
//     pool, and so takes no connection from appends or beats (docs/adr/0073).
//  13. The row of a file precedes its object. The row of the object follows the reading back of the upload, and replaces
//     the slices in one transaction. Each slice from the cache or from the bucket is checked.
//  14. Only the database with the claim deletes an object, and only BucketConfig.Keep after both the drop of its file and
//     the last claim of an operator (docs/adr/0107).
//  15. A node that leaves deletes no copy of an object that the bucket has not just confirmed, and no node evicts the
//     copy of one that it knows to be lost (docs/adr/0129).
//  16. A read waits for the bucket for at most 30 s, and the fault of one object is no outage (docs/adr/0130).
//  17. A node that finds a confirmed beat or frame missing logs that, and its process stores it when it joins again (docs/adr/0136).
//  18. Once a node has seen a later timeline, none of its connections waits for the old primary (docs/adr/0177).
//  19. Reads of files that wait for a connection share a round trip. Each keeps its own error, and ends with its own host (docs/adr/0214).
//  20. A process follows a lower timeline only to another database system that is shown to have its last commits. It never
//     returns to a system that it has left (docs/adr/0224).
//  21. When the beat gets a session with another user or server, each other session ends after its present statement.
//  22. The format may rise while a log group has no manifest. Its next owner converts it.
//  23. A new process stores nothing in a database that has left its home with nodes, until one of them or an operator has
//     stored the new home. No node sets the mark of a restore (docs/adr/0247).
//  24. A process uses no other database system that lacks a commit which its last node has seen.
//  25. Once a node has stored that a log group has lost frames, each owner has that in Losses, or ends at its next look at the notes.
//
// The package does not decide who owns a group.
package postgres
