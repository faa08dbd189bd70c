// Package journal reads and writes the journal of one run. A Cursor follows the stored entries during replay, and
// counts entries and steps. A Writer collects the outcome of a turn, from which the engine makes the next entry.
//
// Invariants:
//
//  1. A step has the same number in its turn and in each replay, even if the code has left out patches since.
//  2. A replay writes nothing.
//  3. A turn that is divided loses no request, and changes the order of none.
//
// The package runs no user code, and never waits: it reports that a turn is full or cut, and its caller stops there.
package journal
