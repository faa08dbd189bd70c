// Package answer declares the JSON bodies of a server's answers, one struct for each.
// The HTTP interface and the connection in process encode them, clients and the
// command line decode them, and the OpenAPI document is generated from them.
//
// Invariants:
//
//  1. The structs are the HTTP interface: members may be added, but not renamed or
//     removed.
//  2. Equal answers have equal bytes. An empty list is [], not null.
//
// The package imports only the standard library, so that every client can use it.
package answer
