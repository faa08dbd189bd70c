// Package tck is a conformance kit for proxies of Cloudstate's protocol. It consists of
// tests: the 30 cases that Cloudstate has for proxies, and drills that kill processes.
//
// A case involves three processes. The test is both the client of the proxy and the
// interceptor, which passes the proxy's calls on to the service and records them:
//
//	test (client) → proxy → test (interceptor) → service
//
// By default the test starts `holdfast cloudstate run` and package model. To test another
// proxy, start it with 127.0.0.1:8090 (-interceptor) as its user function, and run:
//
//	go test -tags integration ./internal/frontend/cloudstate/tck -proxy=127.0.0.1:9000 -service=127.0.0.1:8080
//
// Either flag may be left out. The kit must see the discovery, so a proxy that discovers
// only once needs a restart before each run.
//
// With -libraries, the tests also download and run Cloudstate's support libraries for Go, Java
// and JavaScript, as services and in examples/cloudstate-cart.
//
// Invariants:
//
//  1. Whole messages are compared, in both directions, unknown fields included. Only the
//     metadata of actions is left out, because it has the headers of the transport.
//  2. A call or a message that no case expects fails the test.
//  3. Each run uses new entities, so a proxy may have state from earlier runs.
package tck
