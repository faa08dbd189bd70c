// Package history has the laws of workflows. [Judge] checks them on the records that workflow
// functions, activities, handlers and the client have made during a case on a real server.
//
// Runs work on ledgers, which are entities that list the statements that have changed them.
//
//	Actions     start, signal, cancel, terminate, pause, resume, query, resolve, write (to a ledger), sleep,
//	            retry (a restart from the failed step), interrupt (an operator fails an activity),
//	            mend (no step refuses any more), restart, crash, deploy; the option twice uses two installations
//	Runs        start, child (abandon, wait), spawn (Send) and handover (Tail) have a run with its statements,
//	            and may have locks, shares or requires; join calls a run that the client has started;
//	            a child with helps is one for which an earlier sibling or an earlier call waits
//	Ledgers     call, send, read, raise, announce (Event.Send); tail continues a call or a message;
//	            meet continues a call with a workflow that waits for the statement greet
//	Activities  activity (takes, flaky, timeout, local, huge), step, post (Send); a deaf one ignores its context, an
//	            early one has its effect first; count is a request through ClientFrom, with a heartbeat
//	Waits       sleep, receive, promise, finish, all, any, select, go, await (the oldest async statement);
//	            a promise with twin follows another one that is never answered
//	Scopes      scope (within) stops at its end, or at a stop in it; shield (WithoutCancel); guard is a mutex made of When;
//	            poll asks whether the oldest async statement is Ready; any statement may have a label
//	Values      id, rand, now, patch; added and removed name the deployment that changes the code
//	Ends        undo (OnFailure), cleanup, fail (panic); a step with refuse fails, and with tolerate the run goes on
//	Splits      a run with far is in a second application, and with far at the root so are the ledgers; a crash or restart
//	            may hit only one side. Only the laws about accepted and refused restarts read far
//
// Invariants:
//
//  1. The package imports nothing of Holdfast, and follows the guide, not the server.
//  2. A law judges only records and final states, never a journal.
package history
