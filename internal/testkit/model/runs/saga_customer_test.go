//go:build integration

package runs

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the customers of a saga, who place orders over HTTP, approve them and call them off.

// answerWait is the time for which a customer waits for the end of an order.
const answerWait = 20 * time.Second

// start is a request that starts an order. The name of the order is its input.
type start struct {
	order, policy, key string
}

func (x *shop) actAsCustomer(n *script.Node) {
	switch n.Op {
	case "cancel":
		x.wait(n.Time("for"))
		x.cancel()
	case "sign":
		x.sign(n.Time("for"))
	case "order", "rush":
		x.order(n)
	case "retry":
		x.retry(n)
	case "repeat":
		x.wait(n.Time("for"))
		if !isOpen(x.settle()) { // a start with Renew that was refused would now join another order
			x.place(x.starts[n.Int("n")%len(x.starts)], answerWait)
		}
	}
}

// newStart returns the start of a new order.
func (x *shop) newStart(policy string) start {
	order := firstID
	if len(x.starts) > 0 {
		order = fmt.Sprint(firstID, "-", len(x.starts))
	}
	made := start{order: order, policy: policy, key: order}
	x.starts = append(x.starts, made)
	return made
}

// place sends a start, and notes its answer. It returns when the run has had time for its first turn.
func (x *shop) place(s start, wait time.Duration) {
	x.noteAnswer(s, x.submitStart(s, wait))
	x.wait(100 * time.Millisecond)
}

// submitStart returns the answer to a start, which is zero after a conflict.
func (x *shop) submitStart(s start, wait time.Duration) (run answer.Workflow) {
	path := fmt.Sprint(pathOf(x.first.Ref(firstID)), "?wait=", wait)
	if s.policy != "" {
		path += "&on_conflict=" + s.policy
	}
	response := x.exchange(http.MethodPost, path, s.key, fmt.Sprintf(`{"Line":1,"Path":%q}`, s.order))
	if response.Code == http.StatusConflict {
		return run
	}
	if err := json.Unmarshal(response.Body.Bytes(), &run); err != nil || response.Code >= http.StatusMultipleChoices {
		x.t.Errorf("the start of %s has got %d %s, in the case\n%v", s.order, response.Code, response.Body, x.root)
	}
	return run
}

func (x *shop) noteAnswer(s start, run answer.Workflow) {
	r := record{event: responded, request: request{Key: s.order}, status: run.Status}
	if run.Status == "completed" {
		var result task
		x.must(json.Unmarshal(run.Result, &result))
		r.Uses = []string{result.Path}
	}
	x.partner.note(r)
}

// order places one new order, or several at once. Only Replace does so while a run is open.
func (x *shop) order(n *script.Node) {
	policy := n.Word("is")
	if policy == string(holdfast.Replace) {
		x.wait(n.Time("for"))
		if isOpen(x.look()) {
			x.noteCalledOff()
		}
	} else if isOpen(x.settle()) {
		return
	}
	if n.Has("mend") {
		x.partner.mended.Store(true)
	}

	if n.Op == "order" {
		x.place(x.newStart(policy), 0)
	} else {
		x.rush(policy, n.Int("n"))
	}
}

func (x *shop) rush(policy string, callers int) {
	starts := make([]start, callers)
	answers := make([]answer.Workflow, callers)
	var group sync.WaitGroup
	for i := range starts {
		starts[i] = x.newStart(policy)
		group.Go(func() { answers[i] = x.submitStart(starts[i], answerWait) })
	}
	group.Wait()

	// One order may have followed another at once, so that only its own caller has seen its end.
	for i, run := range answers {
		x.noteAnswer(starts[i], run)
		if run.Error != nil {
			x.noteStatus(starts[i].order, run.Status, nameIn(answeredError(run.Error)))
		} else if run.Status == "completed" {
			x.noteStatus(starts[i].order, run.Status, "")
		}
	}
	x.wait(100 * time.Millisecond)
}

func answeredError(e *answer.Error) error {
	all := []error{errors.New(e.Message)}
	for _, code := range append(e.Also, e.Code) {
		all = append(all, holdfast.NewError(code, holdfast.Failed))
	}
	return errors.Join(all...)
}

// retry starts the latest order again if it fails.
func (x *shop) retry(n *script.Node) {
	if x.settle().Status != "failed" {
		return
	}
	x.wait(n.Time("for"))
	if x.look().Status != "failed" { // it has expired, so the start would be a second order
		return
	}
	if n.Has("mend") {
		x.partner.mended.Store(true)
	}

	x.place(start{order: x.desk.latestOrder(), policy: script.RenewIfFailed, key: fmt.Sprint("retry-", n.Line)}, 0)
}

func (x *shop) cancel() {
	if !isOpen(x.look()) {
		return
	}
	if err := x.first.Cancel(x.client, firstID); !errors.Is(err, holdfast.ErrConflict) { // it may be ending
		x.must(err)
		x.noteCalledOff()
	}
}

func (x *shop) noteCalledOff() {
	x.partner.note(record{event: calledOff, request: request{Key: x.desk.latestOrder()}})
}

// sign gives the consent for the open order, with a delay that may be zero.
func (x *shop) sign(after time.Duration) {
	if !isOpen(x.look()) {
		return
	}
	if err := consentSignal.Submit(x.client, firstID, x.desk.latestOrder(), holdfast.After(after)); !errors.Is(err, holdfast.ErrConflict) {
		x.must(err)
		x.signedUntil = time.Now().Add(max(after, time.Until(x.signedUntil)))
	}
}

// approve gives the approvals and the consent for which orders wait, unless their customers have called them off.
func (x *shop) approve() {
	past := x.past()
	for _, q := range x.desk.takeInquiries() {
		if !past.isCalledOff(q.Order) {
			x.noteAction(fmt.Sprintf("approves %s: error %v", q.Order, q.Yes.Resolve(x.client, task{}))) // the run may have ended
		}
	}

	if !x.root.Contains("consent") || past.isCalledOff(x.desk.latestOrder()) || time.Now().Before(x.signedUntil) {
		return
	}
	if slices.ContainsFunc(x.look().Pending, func(step client.PendingStep) bool { return step.Kind == "signal" }) {
		x.sign(0)
	}
}
