// Package pending lists the steps of a workflow run that have no outcome yet, with the
// reason for each.
//
// The journal of the run has the steps. Their states are elsewhere: activities and
// timers in the run itself, a call or child in its target, a lock request at the key,
// and a request to another application in its remote outbox, remote child or remote poller.
// Of sends a request to each of these for one page of steps.
//
// Invariants:
//
//  1. A page has at most Page.Limit steps. The first page has the signals, too.
//  2. The functions neither change nor delay the run. They read its journal outside of
//     the loop of its partition.
//  3. The parts of a List may be from different times: a step can end during the
//     requests.
package pending
