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
	{
		Reason: "the repair of a refused refund can run the whole order again",
		Family: script.Sagas, Features: []string{"stuck"},
		Scripts: []string{"repair-of-a-refund-under-locks"},
	},
	{
		Reason: "a forced repair drops a cancellation",
		Family: script.Sagas, Features: []string{"cancel"},
		Scripts: []string{"repair-of-a-cancelled-order", "bulk-repair-of-a-cancelled-order"},
	},
	{
		Reason: "a restart repeats the accepted requests of a failed activity without force",
		Family: script.Sagas, Features: []string{"debit"},
		Scripts: []string{"restart-after-an-accepted-debit"},
	},
	{
		Reason: "a Select over the winner of an earlier one parks a right program",
		Family: script.Sagas, Features: []string{"reminds"},
		Scripts: []string{"approval-with-a-reminder"},
	},
	{
		Reason: "a start can get the result of another input",
		Family: script.Sagas, Features: []string{"rush", "repeat"},
		Scripts: []string{"repeat-after-another-order", "repeat-after-the-order-has-expired", "callers-race-with-replace"},
	},
	{
		Reason: "the delayed signal of a run that was called off reaches the next run",
		Family: script.Sagas, Features: []string{"sign"},
		Scripts: []string{"consent-of-a-replaced-order"},
	},
}
