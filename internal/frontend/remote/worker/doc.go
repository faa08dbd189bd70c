// Package worker is a process's side of its attempts: it starts those that the server
// assigns, and delivers their completions.
//
// Invariants:
//
//  1. An attempt that the server assigns again, after the connection broke, does not
//     start again.
//  2. The worker keeps a completion until the server reports that it is durable, and
//     sends it again when the server asks for it.
//
// An Application runs the attempts. Package pool is the other side.
package worker
