// Package testify runs the fake that the guide gives to users of testify's mocks. It is apart from its parent, which
// has a mock of its own.
//
// Invariants:
//
//  1. The guide prints the fake as it is here; the package doctest compares both.
//
// All code of the package is in its tests.
package testify
