// Package invocations consists of tests that judge the invocations of services by the laws of workflows, and by those
// of limits. Each case is a script that a scripted service runs on a real server, in virtual time. See docs/testing.md.
//
//	Root        invocations; with streams the service keeps its requests open, and otherwise suspends at each wait
//	Actions     start (like send), pass, cancel, kill, pause, resume, rerun (a restart of an invocation), erase, resolve,
//	            limit (total, each, rate, backlog), lift, restart and crash (of the server), deploy, cut (all connections)
//	Statements  call (async, timeout) and send (after) have an invocation with its statements, and may have scope, tenant
//	            and undo, which takes time after a cancellation; run (takes), sleep, add (to the state), wait (for an
//	            awakeable), flaky (fails n attempts), fail
//
// A target is Plain/do, Plain/other, the exclusive Box/KEY/do or the shared Box/KEY/look.
//
// Invariants:
//
//  1. The operator uses only the HTTP interface, and the service only the protocol.
//  2. The laws see only what those two have seen.
//  3. Without a limit no case can deadlock: an invocation calls only keys behind those that its callers hold.
package invocations
