// Package pipelinepb has protobuf messages for tests.
//
// Invariants:
//
//  1. The code is generated from proto/testkit, by "go run -C proto/generate main.go".
package pipelinepb
