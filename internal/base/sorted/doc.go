// Package sorted has sorted maps and sets whose B-trees are compiled once.
//
// The compiler instantiates a generic type again in every package whose types lead to it. The types of this package
// therefore hold their tree in an interface, and reach it only in functions that are neither generic nor inlined
// (docs/design/code-structure.md#public-types-hide-the-engine).
//
// Invariants:
//
//  1. No field, method signature or inlinable function names a type of the B-tree.
//  2. Reading never writes, not even to an empty map.
//
// Map and Set box their values, which allocates unless a value is a pointer. Bytes does not box.
// Maps and sets are not safe for concurrent use, and must not change while they yield.
package sorted
