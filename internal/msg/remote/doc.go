// Package remote defines the messages between a server and a program in another
// process, and their encoding.
//
// A program in another process serves actors, which have state and run one flow at a
// time, and services, which have no state. The server sends it an Assignment for each
// attempt of an invocation and gets a Completion. For everything else that the program
// wants it sends a Request and gets an Answer. The schema is
// proto/holdfast/session/v1.
//
// Invariants:
//
//  1. A Request has a lane and a number. Sent again after the connection broke, it is
//     the same request and takes effect once.
//  2. An Assignment has a token and an attempt. The server accepts a Completion only
//     for the newest attempt of a token.
//  3. Bodies are bytes: this package does not parse the data of applications.
//  4. Each message describes its fields once, for the encoder, the decoder and the
//     test of the schema.
//
// The package has no connections; they are in package session.
package remote
