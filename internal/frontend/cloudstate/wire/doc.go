// Package wire has the messages and services of the protocol of Cloudstate. The packages
// below it have the messages of the conformance kit, and those of legacy CRDTs. All are
// generated from proto/cloudstate.
//
// Invariants:
//
//  1. The names and numbers of services, messages and fields are those of version 0.2 of the
//     protocol. StatelessFunction is from versions 0.0 and 0.1.
//  2. No program links both this package and a support library of Cloudstate. They register
//     the same names, which panics.
package wire

//go:generate go run -C ../../../../proto/generate main.go
