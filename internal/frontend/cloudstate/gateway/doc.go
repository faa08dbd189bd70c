// Package gateway is the public port of a proxy for Cloudstate: gRPC, grpc-web and HTTP with JSON,
// reflection and health.
//
// Invariants:
//
//  1. Messages of gRPC pass as bytes.
//  2. A stream is read only as fast as its backend takes messages. The package frames
//     gRPC itself: the library's handler for net/http buffers without a bound.
//  3. A call uses the services of one discovery. Before the first one, it waits.
//  4. The metadata of a reply cannot set a header of HTTP or gRPC itself.
//  5. Merged writes keep their order and have a bound. None waits for a timer or for a later write.
package gateway
