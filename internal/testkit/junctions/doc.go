// Package junctions consists of one test: a table with a row for each kind of work, and a column for
// each thing that can befall it. Each cell runs a real server in virtual time, and checks two laws:
//
//   - Everything accepted has a fate that can be seen. It takes effect, or its caller gets the error,
//     or it is a dead letter, or it is listed as waiting, with its age and what it waits for.
//   - Every wait can end, also by a command that needs none of the work's code. A planned stop is never
//     a failure.
//
// Invariants:
//
//  1. A row does not compile without a cell for each column.
//  2. A cell has the result that the laws and the guide demand. The test skips no cell.
//  3. The operator sees and acts only through the HTTP interface.
package junctions
