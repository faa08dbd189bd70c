//go:build integration

package runs

import "github.com/holdfast-io/holdfast/internal/testkit/model/script"

// openFaults is the only place that leaves anything out. The flag -with-open-faults ignores it.
var openFaults = script.OpenFaults{
	{
		Reason: "an update or a child succeeds after a timeout, and nothing names its failed run",
		Family: script.Sagas, Features: []string{"limit", "scope"},
		Scripts: []string{"parcel-leaves-after-the-time-limit", "withdrawal-follows-the-time-limit", "withdrawal-follows-its-scope", "child-completes-after-the-time-limit"},
	},
	{
		Reason: "a cancellation ends a Select between work and a timer, and hides the result of that work",
		Family: script.Sagas, Features: []string{"raced"},
		Scripts: []string{"cancellation-ends-a-raced-withdrawal", "cancellation-ends-a-short-race"},
	},
	{
		Reason: "the timeout of a scope does not say that an activity with AtMostOnce may have had its effect",
		Family: script.Sagas, Features: []string{"timeout"},
		Scripts: []string{"wire-outlasts-its-scope"},
	},
	{
		Reason: "an attempt that waits for a rate limiter is ended, and the next one begins with its first request",
		Family: script.Sagas, Features: []string{"mail"},
		Scripts: []string{"mails-wait-for-a-limiter"},
	},
	{
		Reason: "a retried run takes the result of a child that a compensation has undone",
		Family: script.Sagas, Features: []string{"fixed"},
		Scripts: []string{"retry-meets-a-refunded-child"},
	},
	{
		Reason: "a retried run repeats a completed child that has expired",
		Family: script.Sagas, Features: []string{"brief"},
		Scripts: []string{"retry-after-its-child-has-expired"},
	},
	{
		Reason: "a cancellation does not follow the tail call of a child that has expired",
		Family: script.Sagas, Features: []string{"brief"},
		Scripts: []string{"cancellation-after-a-handover-has-expired"},
	},
	{
		Reason: "no cause names the run to which an update has handed over",
		Family: script.Sagas, Features: []string{"transfer"},
		Scripts: []string{"cancelled-order-waits-for-a-transfer"},
	},
	{
		Reason: "a child that begins after a backup gets other IDs after the restore",
		Family: script.Sagas, Features: []string{"restore"},
		Scripts: []string{"later-child-after-a-restore"},
	},
}
