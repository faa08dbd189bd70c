// Package libraries tests Holdfast with the values and errors of real libraries, and inside Fiber. It is a module of its
// own, so that users do not depend on them. Run these commands in its directory:
//
//	go test ./...
//	go test -run '^$' -bench Start -benchtime 3x
//
// Invariants:
//
//  1. Each library makes its values and errors itself, from the reply of a mock. A literal would lack the
//     unexported fields and the spellings that cause trouble.
//  2. A library gets a loopback address and dummy keys, and sees neither the environment nor the home directory.
//  3. A value comes back as it does from encoding/json, or its sample states why it is refused.
//  4. The process ends when it exceeds its memory limit, because a walk over a linked type can fill a machine.
//
// To add a library, write a function that calls it, and list that function among the samples of its file. Keep the
// modules that Holdfast uses too at the versions of its go.mod, or they are compiled twice.
//
// All code of the package is in its tests.
package libraries
