// Package redact decides what a caller over the network may see of a reply.
//
// Package access admits a request. To answer it, a port may send further requests, such as those that
// follow the waits of a run. All of them pass one Door, on every port.
//
// Invariants:
//
//  1. A caller with limits reads no instance outside them, and no reply names one as the holder of a lock,
//     a permit or a worker.
//  2. The private part of an error reaches only an operator or the reader of a history, unless the server is
//     verbose. The private text of an instance outside the caller's limits never does.
//  3. A brief reply has no large value.
//  4. The Door does not modify memory that a reply shares with the engine.
//  5. No end user sets a carried header.
//
// The package does not hide data that the application sends to a caller's keys, or the name of its sender.
package redact
