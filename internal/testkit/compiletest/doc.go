// Package compiletest compiles programs that misuse package holdfast, and checks the
// errors that their authors see.
//
// Invariants:
//
//  1. The compiler refuses each line of testdata/refused with a comment of the form
//     // want "text", and its error contains the text. It refuses no other line.
//  2. The packages of testdata/accepted compile.
//
// The package has only tests, and does not run the programs.
package compiletest
