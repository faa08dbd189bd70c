// Package vet finds mistakes that the compiler accepts in code that uses Holdfast:
// operations in a workflow that differ between executions, and operations in a handler
// that block its entity. Tests rarely find them: a workflow that reads the clock works
// until it is executed again from its journal, perhaps months later.
//
// The parameters of a function determine its role. A function that takes a
// *holdfast.WorkflowContext or a *holdfast.InitContext is workflow code: a
// handler, a helper, the turn of a loop, a coroutine or a compensation. So are the
// function literals in it. One that takes the context of an update, event, read or
// machine is a handler, and so is the function of InQueue. A function literal that takes a
// context.Context, as for holdfast.Step, and every other function is ordinary code.
//
// Invariants:
//
//  1. Ordinary code is never reported. Its operations are reported at calls from
//     workflow code or a handler, with the place of the mistake. Calls are followed
//     inside the package, and across packages by facts.
//  2. In handlers only waiting is reported. Their clocks, random numbers
//     and effects on memory are harmless, since handlers are not executed again.
//  3. Every message names the operation, its effect and a replacement.
//  4. //holdfast:allow with a reason silences one finding, on its own line or,
//     if it stands alone, on the next. Without a reason it is a finding.
//  5. A call into another package is not reported for locks, the order of maps, package
//     variables or output there, which are details of that package.
//  6. Tables describe the standard library and package holdfast. Their code is not
//     checked.
//
// Limits: calls through interfaces, fields and variables of function type are
// not followed, except for package variables that are another name for
// a function of the table, as in var now = time.Now. A return from the middle of a
// range over a map, reads of a package variable that other code changes, and waits in
// cgo or assembly are not found. Initialisers (*holdfast.InitContext) count as ordinary
// code. Test files are skipped, because they make workflows wait on purpose. An
// allowance without a finding is not reported.
package vet
