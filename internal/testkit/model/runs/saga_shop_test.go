//go:build integration

package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the operator of a saga. Its customers are in saga_customer_test.go.

const (
	// silenceMax exceeds the time for which an order that will end by itself may leave no record, as at a lock.
	silenceMax = 2 * time.Minute

	// unseenMax bounds the time between two looks while the server runs. With an outage, it is shorter than an order's retention.
	unseenMax = 30 * time.Second

	// aftermath is the time after the last run in which its hidden work can still take effect.
	aftermath = time.Minute
)

// shop does the actions of a saga. All its orders use one ID, one after the other.
type shop struct {
	*operator
	bank *site  // has the accounts and contractors; the site of the orders, unless the case is far
	dir  string // of a shop that is restored; otherwise it has the store of its site

	starts      []start   // that a customer can repeat
	signedUntil time.Time // when the last delayed signal is due
}

func runShop(s *site) history {
	x := &shop{operator: &operator{site: s, first: workflowOf(s.root)}, bank: s}
	if s.root.Has(script.Far) {
		x.bank = newSite(s.t, s.root)
		x.openBank()
		defer x.bank.crash()
	}
	if s.root.Contains("restore") {
		x.dir = s.t.TempDir()
		x.openDirectory()
		defer func() { x.shutDown() }()
	} else {
		x.start(x.app)
		defer x.crash()
	}

	x.lockAccounts()
	x.place(x.newStart(""), 0)
	for _, n := range s.root.Body {
		x.act(n)
	}
	x.freeCancelled()
	for range aftermath / glance {
		x.approve()
		x.wait(glance)
	}

	status := x.look()
	x.noteBalances()
	x.noteNamingLetters()
	if status.Status != "completed" {
		x.refundPrepayments()
	}
	return history{records: x.partner.recorded(), status: status.Status, err: status.Error, endedAt: status.EndedAt}
}

func (x *shop) openBank() {
	x.bank.start(func(process context.Context) *holdfast.App {
		return (&program{site: x.site, process: process}).bankApp()
	})
	x.desk.bank.Open(x.bank.server.Handler())
}

func (x *shop) openDirectory() {
	x.launch(server.Config{App: x.app(x.t.Context()), DataDir: x.dir, Partitions: 1})
}

// lockAccounts lets each withdrawal take its time.
func (x *shop) lockAccounts() {
	for _, n := range x.root.All() {
		if n.Op == "withdraw" {
			x.must(errorOf(accountHolder.Submit(x.bank.client, itemOf(n), accountLock{itemOf(n), n.Time("for")})))
		}
	}
	pass(100 * time.Millisecond)
}

func (x *shop) act(n *script.Node) {
	switch n.Op {
	case "wait":
		x.wait(n.Time("for"))
	case "crash", "stop":
		x.wait(n.Time("for"))
		x.interruptOne(n)
	case "suspend":
		x.wait(n.Time("for"))
		x.suspend(n.Time("lasts"))
	case "restore":
		x.wait(n.Time("for"))
		x.dir = x.loseAfterBackup(x.dir, n.Time("lasts"), x.openDirectory)
		x.openDirectory()
		x.operate(http.MethodPost, "/v1/activate")
	case "restart", "bulk":
		x.repair(n)
	default:
		x.actAsCustomer(n)
	}
}

// interruptOne ends the server of the shop or of the bank, and starts it again.
func (x *shop) interruptOne(n *script.Node) {
	if !n.Has("there") || x.bank == x.site {
		x.interrupt(n)
		return
	}

	x.noteAction(n.Op + " of the bank")
	x.desk.bank.Close()
	if n.Op == "crash" {
		x.bank.crash()
	} else {
		x.bank.shutDown()
	}
	x.wait(n.Time("lasts"))
	x.openBank()
}

func (x *shop) suspend(lasts time.Duration) {
	x.noteAction(fmt.Sprint("pause: error ", x.first.Pause(x.client, firstID))) // the run may have ended
	x.wait(lasts)
	x.noteAction(fmt.Sprint("resume: error ", x.first.Resume(x.client, firstID)))
}

// repair restarts the latest order if it fails.
func (x *shop) repair(n *script.Node) {
	status := x.settle()
	if status.Status != "failed" {
		return
	}
	if n.Has("mend") {
		x.partner.mended.Store(true)
	}

	if n.Op == "bulk" {
		query := fmt.Sprintf("name=%s&is=failed&until=0s&from=failed&force=%t", x.first.Ref(firstID).Kind, n.Has("force"))
		x.noteAction("bulk restart: " + string(x.operate(http.MethodPost, "/v1/bulk/workflows/restart?"+query)))
		return
	}

	// Any other restart of such an order would ask for a second one on purpose.
	if x.past().isCalledOff(x.desk.latestOrder()) || nameIn(status.Error) != "" {
		n = script.New(n.Op, append(slices.Clone(n.Args), "failed")...)
	}
	if n.Has("upwards") {
		x.restartInner(n, x.root, firstID)
	}
	x.restartRun(n, x.first, firstID)
}

// freeCancelled follows the cause for which a cancelled order waits, and cancels the run at its end.
func (x *shop) freeCancelled() {
	for range x.lines { // each leg may wait for a run of its own
		if !isOpen(x.settle()) || !x.past().isCalledOff(x.desk.latestOrder()) {
			return
		}

		var run answer.Description[client.PendingStep]
		x.must(json.Unmarshal(x.operate(http.MethodGet, pathOf(x.first.Ref(firstID))), &run))
		links := slices.DeleteFunc(slices.Clone(run.Cause), func(link answer.CauseLink) bool { return link.Target == nil })
		x.noteAction(fmt.Sprintf("reads the cause %q", run.Cause))
		if len(links) == 0 {
			return
		}

		last := links[len(links)-1].Target
		if response := x.exchange(http.MethodPost, pathOf(holdfast.Ref{Kind: last.Kind, Key: last.Key})+"/cancel", "", ""); response.Code != http.StatusAccepted {
			x.noteAction("cannot cancel that: " + response.Body.String())
			return
		}
	}
}

func pathOf(run holdfast.Ref) string {
	return "/v1/workflows/" + url.PathEscape(run.Kind) + "/" + url.PathEscape(run.Key)
}

// past returns all that has happened so far.
func (x *shop) past() history { return history{records: x.partner.recorded()} }

// wait lets time pass, and misses no end of an order.
func (x *shop) wait(d time.Duration) {
	for ; d > 0; d -= unseenMax {
		pass(min(d, unseenMax))
		x.look()
	}
}

// settle gives the approvals that orders ask for, until nothing can happen any more. It returns the status of the ID.
func (x *shop) settle() holdfast.WorkflowStatus {
	records, since := 0, time.Now()
	for {
		pass(glance)
		status := x.look()
		if now := len(x.partner.recorded()); now != records {
			records, since = now, time.Now()
		}
		if (x.partner.busy.Load() == 0 && !x.hasLiveRuns()) || time.Since(since) > silenceMax {
			return status
		}
		x.approve()
	}
}

func isOpen(status holdfast.WorkflowStatus) bool { return status.Status == "running" }

// look notes and returns the status of the ID, which is zero if its run has expired.
func (x *shop) look() holdfast.WorkflowStatus {
	status, err := x.first.Status(x.client, firstID)
	if errors.Is(err, holdfast.ErrNotFound) {
		return status
	}
	x.must(err)

	name := nameIn(status.Error)
	if isOpen(status) && x.hasParkedRun() {
		name = namedParked
	}
	x.noteStatus(x.desk.latestOrder(), status.Status, name)
	return status
}

func (x *shop) hasParkedRun() bool {
	for id, w := range x.runs.Range {
		if status, err := w.(workflow).Status(x.client, id.(string)); err == nil && status.Parked != "" {
			return true
		}
	}
	return false
}

// nameIn returns the way in which the error of a run names its order, or "". The error may be nil.
func nameIn(err error) naming {
	switch {
	case err != nil && strings.Contains(err.Error(), "compensation: "):
		return namedUnrefunded
	case errors.Is(err, holdfast.ErrOutcomeUnknown):
		return namedUnknown
	}
	return ""
}

// noteStatus notes the status of an order if that is news.
func (x *shop) noteStatus(order, status string, name naming) {
	if last := x.past().lastSighting(order); last.status != status || last.name != name {
		x.partner.note(record{event: sighted, request: request{Key: order}, status: status, name: name})
	}
}

func (x *shop) noteBalances() {
	for _, n := range x.root.All() {
		if n.Op != "withdraw" && n.Op != "debit" {
			continue
		}
		account, err := readBalances.Call(x.bank.client, itemOf(n), holdfast.None)
		x.must(err)
		for item, amount := range account {
			x.partner.note(record{event: posted, request: request{Key: item}, amount: amount})
		}
	}
}

// noteNamingLetters notes the dead letters of the shop. One with a customer's signal says nothing about an order's effects.
func (x *shop) noteNamingLetters() {
	var page struct {
		Letters []answer.DeadLetter `json:"dead_letters"`
	}
	x.must(json.Unmarshal(x.operate(http.MethodGet, "/v1/dead-letters"), &page))
	for _, d := range page.Letters {
		if d.Handler != "consent" {
			x.partner.note(record{event: lettered, request: request{Key: d.Kind + "/" + d.Key + ": " + d.Reason}})
		}
	}
}

// refundPrepayments gives back one payment of each leg that has no compensation.
func (x *shop) refundPrepayments() {
	for _, n := range x.root.All() {
		if n.Op == "prepay" || n.Op == "debit" {
			x.partner.note(record{event: refunded, request: refundOf(n), id: "by hand for " + itemOf(n)})
		}
	}
}
