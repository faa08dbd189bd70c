// Package service runs entities, machines and events for the Go SDK, without user types:
// package holdfast adds type parameters.
//
// An App collects declarations (Kind, Handler, State, Event, Activity) and the bindings
// that join them to functions. Validate checks them; Program runs their turns.
//
// Invariants:
//
//  1. A turn commits as a whole: after an error that is not Kept, or a panic, its outcome
//     has neither changes nor messages.
//  2. After the end of a turn its methods panic.
//  3. The typed half of a turn is one Call, which only the goroutine of the turn uses.
//  4. Declarations do not change once an App is validated. An App has no state.
//  5. An index gets its source decoded from the stored form, so a turn and a rebuild make the same rows.
//
// The package stores and sends nothing: an outcome is data. Package workflow runs
// workflows and activities.
package service
