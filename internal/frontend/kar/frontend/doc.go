// Package frontend connects processes of applications that are written for KAR, which
// a pool of package internal/frontend/remote/pool holds, with the entities of package
// internal/frontend/kar. It translates requests of a process, and answers questions of
// operators about an application.
//
// Invariants:
//
//  1. A request of a process becomes one request of one entity, except for those of
//     operators, which nothing follows on their lane, and those that create or delete a
//     broker's topic, which may be repeated.
//
// Package kar decides what an invocation does to its actor; package pool decides
// which process attempts it.
package frontend
