// Package laws consists of tests that need rapid or porcupine. They are not beside their packages
// because "go mod tidy" would then fetch these modules for each user of Holdfast.
//
// Invariants:
//
//  1. Each file tests one package, by its exported names. Package seedtest serves the properties
//     that need other names.
package laws
