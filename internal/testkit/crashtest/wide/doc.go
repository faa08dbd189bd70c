// Package wide tests runs with many large inputs or results, and runs that stay on one worker, with real processes that
// it kills: a single server, replicas and a cluster. Its benchmarks measure their memory. It has only tests.
//
// With the flag -last-release, some benchmarks also measure the last release.
//
// Invariants:
//
//  1. A test ends only the processes that it has started.
//  2. No test judges memory or time: the benchmarks report those.
package wide
