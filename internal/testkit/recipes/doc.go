// Package recipes runs the guide's recipes, mostly in the simulator. It has only tests.
//
// Invariants:
//
//  1. The code of a recipe is the same here and on its page. Recipes that need a real server are in package embedding.
package recipes
