// Package translate stands between a client and a node. It makes a msg.Request of a
// client.Request, gives it to a [Door], and renders the msg.Reply as an answer in JSON.
// [Exchange] does this for the HTTP interface, and [NewConn] for clients in the process.
//
// Invariants:
//
//  1. [Translate] makes every request that a client has sent, in process or over HTTP.
//  2. Answers have the same bytes in process and over HTTP.
//  3. Only a connection in process repeats a request, and never one of another application. Over HTTP the client does.
//  4. The Door gets no memory of a caller in the process, not even that of a string.
//
// The package does not know HTTP. It checks the form of a request; package ingress checks
// it against the program.
package translate
