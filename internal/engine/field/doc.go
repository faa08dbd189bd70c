// Package field holds the maps and lists of an entity, and makes views of them that never
// change.
//
// Invariants:
//
//  1. A view shows no change that was made after it.
//  2. Making a view copies no entry and no item. A map is copied at its next write, and a
//     list shares its items with its views.
//  3. A large field may be partial: a view then reads its rows, and gives the same results as a whole
//     field, or panics with a rows.Failure.
//  4. The cost of a change, and of a search for the first or last entry of a range, does not grow with the
//     entries that a map has or had, as long as its searches begin in few places.
package field
