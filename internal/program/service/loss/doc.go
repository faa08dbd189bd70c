// Package loss finds the data that encoding/json drops or changes without an error.
//
// Invariants:
//
//  1. If Judge accepts a value by default, json.Unmarshal of its text gives the same value, apart from
//     the conventions below.
//  2. If it accepts a reply, its text has all of its data. Misread reports whether a
//     Go value has kept the numbers and the custom forms in such a text.
//  3. An error depends only on the value, not on the order of a map: a workflow gets the
//     same one in every execution.
//  4. For a type without methods, interfaces, hidden fields or nested pointers, Judge only
//     searches the text for one escape. It allocates nothing.
//
// These changes are conventions, not losses (docs/design/values.md#a-value-comes-back-or-is-refused):
//
//   - Fields tagged `json:"-"` or `holdfast:"volatile"`, locks, functions, channels, contexts
//     and the caches of protobuf messages come back zero.
//   - Nil and empty are the same, and so are 0 and -0. Shared pointers come back as copies.
//   - A time keeps its instant and offset, but not its zone's name or monotonic clock.
//   - In an interface, a number comes back as an equal float64, a list as []any, and a map
//     as map[string]any.
//   - A type that declares a method to write itself, and has one to read itself, defines its
//     value: it must read what it writes, write that again in any spelling, and forget no exported field.
//   - An empty string of a type with only a marshaler may come back as the constant that it writes.
//
// The package changes no text and no value.
package loss
