// Package entries holds the maps and lists of a state while a handler uses them: the
// stored entries, and the changes of the turn. Package holdfast adds their types.
//
// Invariants:
//
//  1. A turn reads only the entries that it uses, and records only those that it changes.
//  2. An entry that is written again keeps the members that its type does not have: in a
//     map under the same key, in a list that is written again where the item is otherwise
//     the same.
//  3. Site.Migrate converts an entry of older code before the handler reads it. The entry
//     is stored again only when it is written.
//  4. A range costs the entries that it yields, and once in a turn those that the turn has changed.
//
// White space after an entry stores the version of the code that has written it; see
// stamp. Every reader of JSON accepts it, and version 0 takes no space.
package entries
