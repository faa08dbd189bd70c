// Package transcode maps HTTP requests with JSON to the methods of a user function, by their
// option google.api.http.
//
// Invariants:
//
//  1. Output has the bytes that Cloudstate writes: default scalars, no unset messages, no spaces.
//  2. Equal requests give equal inputs, which idempotency keys need.
//  3. A variable of the path overrides the query and the body.
//  4. An unknown field of a request is an error.
//
// The package makes no calls.
package transcode
