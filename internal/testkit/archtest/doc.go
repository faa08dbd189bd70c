// Package archtest checks the rules of the code base with ordinary tests: layers of
// packages, purity, the length of functions, files and packages, doc comments, plain
// words, third-party modules, and the list of the API.
//
// A rule that is tested from the beginning costs nothing. A rule that comes later costs
// a rewrite.
//
// Invariants:
//
//  1. The failure message of a rule has its reason.
//  2. Each rule has a test with code that breaks it, and with similar code that obeys it.
//  3. No place is exempt from a rule. A wrong rule is changed for the whole module.
//
// All code of the package is in its tests. They do not test behaviour.
package archtest
