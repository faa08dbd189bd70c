// Package conformance tests the front end from outside, with the published Restate SDKs. It consists of tests.
//
//	go test -tags integration ./internal/frontend/services/conformance -sdks
//
// With -sdks, the tests download the SDKs. They need Node 20, Python 3.11, and Java 17 with Maven. The services
// in Go are a module of their own, so that ours does not require the SDK. Each language runs in a
// sample of its modes, and with HOLDFAST_LONG_TEST=1 in all.
//
// Each language has the same services in testdata: Plain, Object and Flow. The input of each handler is a
// script, a list of operations such as [["set","a",1],["get","a"]]. Its output lists the results of the
// operations that have one. A script reaches the test through the probe, an HTTP server that counts
// requests, and holds or fails them on demand.
//
// Invariants:
//
//  1. Servers and services are processes of their own. Tests use only their flags, ports and commands.
//  2. No test fails because an operation is slow.
//  3. Each case has its own keys, so cases can share a server.
package conformance
