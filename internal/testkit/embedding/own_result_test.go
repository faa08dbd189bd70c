//go:build integration

package embedding

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a start never gets the result of another input. Method: a workflow returns its input, and its ID gets
// another run, or loses its run, before the start has its answer.

func TestCallerWithReplaceLearnsThatItsRunWasTerminated(t *testing.T) {
	replace := holdfast.OnConflict(holdfast.Replace)
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(job.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Minute) })))
		submitted := must(job.Submit(r.c, "1", "submitted", replace))
		called, sent := make(chan error, 1), make(chan string, 1)
		go func() { called <- errorOf(job.Call(r.c, "1", "called", replace)) }()
		time.Sleep(time.Second)
		go func() { sent <- r.send("POST /v1/workflows/job/1?on_conflict=replace&wait=5m", `"sent"`) }()
		time.Sleep(time.Second)

		equal(t, must(job.Call(r.c, "1", "last", replace)), "last")

		is(t, errorOf(submitted.Await(r.c)), holdfast.ErrCancelled)
		is(t, <-called, holdfast.ErrCancelled)
		matches(t, <-sent, `^200 .*"status":"terminated"`)
		equal(t, must(job.Result(r.c, "1")), "last")
	})
}

// declinesTen binds a run that fails with the input 10 until it is repaired.
func declinesTen(repaired *atomic.Bool) holdfast.Part {
	return job.Handle(func(_ flow, in string) (string, error) {
		if in == "10" && !repaired.Load() {
			return "", holdfast.ErrInvalidArgument
		}
		return in, nil
	})
}

var policiesWithoutRenewal = []holdfast.ConflictPolicy{holdfast.Attach, holdfast.Reject, holdfast.Replace}

func TestRetryOfAFailedStartGetsNoSuccessOfAnotherInput(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(declinesTen(new(atomic.Bool))))
		payTwenty := func(id string) {
			equal(t, must(job.Call(r.c, id, "20", holdfast.OnConflict(holdfast.RenewIfFailed))), "20")
		}

		for n, policy := range policiesWithoutRenewal {
			for header, value := range map[string]string{"Idempotency-Key": "k", "Holdfast-Session": fmt.Sprintf("%032x-1", n+1)} {
				id := string(policy) + "-" + header
				route := fmt.Sprintf("POST /v1/workflows/job/%s?on_conflict=%s", id, policy)
				matches(t, r.send(route+"&wait=1m", `"10"`, header, value), `^200 .*"status":"failed"`)
				payTwenty(id)
				matches(t, r.send(route+"&wait=1m", `"10"`, header, value), `^200 .*"status":"failed".*"invalid_argument"`)
				matches(t, r.send(route, `"10"`, header, value), `^200 .*"status":"failed".*"invalid_argument"`)
			}

			payTen := func() error {
				return errorOf(job.Call(r.c, string(policy), "10", holdfast.OnConflict(policy), holdfast.IdempotencyKey("k")))
			}
			is(t, payTen(), holdfast.ErrInvalidArgument)
			payTwenty(string(policy))
			is(t, payTen(), holdfast.ErrInvalidArgument)
		}
	})
}

func TestRetryOfAFailedStartGetsTheResultOfARepair(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var repaired atomic.Bool
		r.start(appOf(declinesTen(&repaired)))
		for _, policy := range policiesWithoutRenewal {
			id := string(policy)
			pay := func() (string, error) {
				return job.Call(r.c, id, "10", holdfast.OnConflict(policy), holdfast.IdempotencyKey("k"))
			}
			repaired.Store(false)
			is(t, errorOf(pay()), holdfast.ErrInvalidArgument)

			repaired.Store(true)
			is(t, job.Restart(r.c, id), nil)
			must(job.Result(r.c, id))

			equal(t, must(pay()), "10")
		}
	})
}

func TestKeyKeepsTheResultOfARunThatHasExpired(t *testing.T) {
	for _, hasTombstones := range []bool{false, true} {
		inBubble(t, func(t *testing.T, r *rig) {
			binding := job.Handle(func(_ flow, in string) (string, error) { return in, nil }).Retain(time.Minute)
			if hasTombstones {
				binding = binding.Tombstones()
			}
			r.start(appOf(binding))
			key := holdfast.IdempotencyKey("k")
			equal(t, must(job.Call(r.c, "1", "a", key)), "a")

			time.Sleep(5 * time.Minute)

			is(t, errorOf(job.Result(r.c, "1")), holdfast.ErrNotFound)
			equal(t, must(job.Call(r.c, "1", "a", key)), "a")
			equal(t, must(must(job.Submit(r.c, "1", "a", key)).Await(r.c)), "a")
			matches(t, r.send("POST /v1/workflows/job/1?wait=3s", `"a"`, "Idempotency-Key", "k"), `^200 {"id":"1","name":"job","status":"completed","result":"a"`)
		})
	}
}
