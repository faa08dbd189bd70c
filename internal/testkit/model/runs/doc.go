// Package runs consists of tests that judge generated programs by laws. Each case runs on a real server in
// virtual time, where local steps take time, partners stay down, and stops and crashes fall inside turns.
// See docs/testing.md.
//
// The root of a case names its family, and thereby its law. It is also the first run, so its body has statements
// as well as the operator's actions. The argument "for" is the time of a statement.
//
//	Runs     the root, and child (wait, abandon, anonymous, policy), which first sleeps. Their wrappers are tidy (an empty
//	         Cleanup), guarded (an empty OnFailure), limited (a year's timeout), locks, tail (to another workflow),
//	         again (a Tail to itself) and pass (of a loop); with twice, the second pass has the body too
//	Root     also nested (in a parent), inline (all activities are Local), disk (the time of a sync), recovers (losers succeed)
//	Work     activity (local, within) and step, with heeds (its context), refused, flaky (fails once) or down (fails
//	         all its attempts); series (n activities, or steps); sleep; promise (which loses to a timer); fail
//	Blocks   undo, cleanup, scope (a timeout; tolerate), go; all, any, select and start, which awaits nothing
//	Races    each has a loser whose partner stays down, or hangs, and which may be in a strand: outwait (Select),
//	         outrun (Any), expire (a timeout), abort (a stop), outfail (All; with counted, a cleanup awaits the strand)
//	Sagas    pay registers a refund before its charge, or afterwards; if delegated, a child with a fixed ID charges
//	         (tombstones; hurried: it does not await the charge; shared: two children call it). A prepay is delegated, and
//	         is refunded by the operator if the order stays failed. A ship fails until a restart has mend
//	Actions  crash and stop, when n more attempts have begun (late, lasts); restart (from, failed, force, children, pause;
//	         answer: about completed children; upwards: failed inner orders first; crashes: the server, right afterwards)
//
// The root of sagas is an order. It can have those statements, and these. Its customers and its operator act in the order of their lines:
//
//	Root       limit (a timeout), far (accounts and contractors are remote), brief and fleeting (the Retain of children, and of orders)
//	Legs       charge (an activity under a token; declined and stuck: it, or its refund, is refused until an action has mend; lossy;
//	           steps); wire (AtMostOnce, or else a cheque; timeout); withdraw (an update at a locked account; event; raced: against
//	           a timer); mail (n of them, behind a limiter); debit (through ClientFrom, refunded as a prepay is); approval (promises;
//	           reminds); consent (a signal)
//	Children   subcontract (fixed: its ID; passes: the order makes the token), transfer (an update hands over to it) and deliver (the
//	           last leg). Each has raced, hands_over (to a new ID) and awaits (an approval), and the first two wires and lingers
//	Customers  order and rush (n at once), whose policy is "is"; retry (with RenewIfFailed); repeat (the nth start, with its key);
//	           sign (the consent, with a delay); cancel. They give each other approval while the operator waits for an end
//	Operator   bulk (a restart), suspend, wait, restore (lasts: from the backup to the loss); crash and stop (there: of the bank)
//
// The family of deployments has only actions:
//
//	Changes   add and remove (a field of an input), recase (the input), retag (the state), alias (an update and a signal)
//	Requests  call, send and signal (delayed; old: by so many deployments); own, put and append change the state, and
//	          rotate clears a list in a loop over it
//
// Contracts have a caller and a second application, and only actions:
//
//	Orders  take (passes a price; by: a send or a child; zero: its new field is not set) and give (asks for one; by: a read
//	        or a child; late: it reads the child's result after a sleep; lingers: it sleeps after the read)
//	Others  upgrade (far: the second application; type: grown, renamed or retyped) and crash
//
// Carriers start any of the first programs with a header. Drains are outages with the action drain, which a stop follows.
// The activities of wires have AtMostOnce, or with single one attempt. With narrow they share one slot, and one with resets
// has its effect before a plain error.
// Renewals have only actions, on one ID:
//
//	Requests  say (with OrStart; last: it ends the run), open (a start) and nudge (a signal with IfStarted); retry (the nth of them)
//	Others    terminate, crash and stop
//
// Reuses also have only actions on one ID. Each start has a policy and an input:
//
//	Starts  open (by a client), call (by a new parent), post (by a handler); retry (the nth open)
//	Ends    finish (fails; after: a timeout, a doubt, a refund, a refused_refund or a cancellation), cancel, terminate,
//	        leave (cancels the nth parent); crash and stop
//
// The root of mailboxes is a workflow that its signals start. Each action comes after its time:
//
//	Root     takes (one signal, all that are ready, or all until it is quiet), work, cleanup, deaf (it never looks), again (it
//	         ends a pass that had work with Tail), far (the workflows and entities that send are in a second application)
//	Signals  signal (by: a workflow or an entity; burst, flood and heavy: several; delayed; fails: the run; unsought: it has
//	         another name); retry (the nth of them); approve (a plain signal)
//	Others   cancel, terminate, crash and stop
//
// The root of passes is a loop with three passes. Its actions are crash, stop and change (a signal; with asks, a request), each
// after its time. With spoils, a cleanup of that pass leaves a state that cannot be stored, until the last deployment.
// Repairs have the action repair, which is a restart from the failed step, and these statements:
//
//	Payrolls  wire (AtMostOnce; with refunds at the root, it has a compensation), batch (awaits each member), sweep (a cleanup),
//	          bill (local; it charges, and fails with a plain error until a repair has mend; denied: with a refused token)
//
// The root of mistakes has three rounds, which are passes, tails or runs. With retried, the first one fails once, and with
// far, the children are in a second application. With apart, rounds begin that long after each other, and so may outlast the
// earlier run or the remote child. The arguments fixed, keeps, keyed and dropped are mistakes:
//
//	Statements  order (a child; fixed: its ID; attach, twice, announced: by Send, that long before);
//	            sum (a loop of Select; keeps: its winner); post (a sent activity; keyed);
//	            linger (a start before a sleep); receipt (the last activity; dropped, stopped)
//	Actions     crash
//
// The root of statuses is an order (nested: in a parent; repair: the operator restarts it if it fails after its cancellation):
//
//	Statements  pay (stuck: its refund is refused until the repair); sweep (a cleanup; refused); sleep;
//	            activity (refused; proxied, denied or grouped: its first attempt gets no answer);
//	            transfer (an update whose tail call is refused; stepped: a Step follows; awaited)
//	Actions     cancel and crash, each after its time
//
// The root of cancellations is an order that registers each refund after its payment (far: purses and children are remote;
// looks: it asks Ready for a signal at its end; hands_over: it ends with a tail call to another workflow):
//
//	Payments  charge (an activity), swipe (a step), withdraw (an update), levy (an event) and subcontract (a child; lingers:
//	          it can still be cancelled). Another run locks the purse of the last three for their time
//	Others    all and beside (strands that are awaited at once, or at the end); sleep
//	Actions   cancel, crash and stop (lasts; there: of the second application), each after its time
//
// The nodes of the other families are next to their generators, in package script.
//
// Invariants:
//
//  1. Programs and the operator use only the public API.
//  2. A law has no exceptions: its conditions are in the generator. It sees only what a user would see.
//  3. A feature is left out only by the list openFaults, which the test logs.
package runs
