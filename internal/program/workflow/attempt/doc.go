// Package attempt runs the code of activities and local steps: their options, their contexts, their heartbeats,
// and the idempotency keys of their requests.
//
// Invariants:
//
//  1. All attempts of one task have the same id.
//  2. A panic of the code is a retryable error of its attempt.
//  3. The attempts of a local step share one deadline. The engine retries other activities.
//  4. The error of an attempt has msg.ImpactPossible if one of its changes has no answer, or was accepted under a key that
//     contains the attempt's id.
//  5. An attempt that may be repeated never sends a refused request again with another automatic key. It fails instead.
//
// The package knows neither runs nor journals.
package attempt
