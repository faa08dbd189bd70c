// Package gojson hides the differences between the encoding/json of Go 1.26 and that of Go 1.27,
// which has a new implementation. A build with either release must continue the runs of the other.
//
// Invariants:
//
//  1. An error about a value that does not fit its type has the words of Go 1.26. A workflow computes
//     such an error again during replay, and may have passed its text to a step. Only the path inside
//     a type that decodes itself may differ.
//  2. A field that the two releases name differently is read under both names. A struct that they
//     place differently is refused in the other place.
//  3. The package asks encoding/json how it behaves, and never looks at the version of Go:
//     GOEXPERIMENT can give each release the other implementation.
//  4. The fields to which Fields gives the role Written are those that encoding/json writes, apart from the option
//     "embed". The result of DeclaredFields is the same with each release.
package gojson
