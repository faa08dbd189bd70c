//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// books has an event that names an account and a ledger. Both keep the numbers that they have got.
type books struct {
	accounts, ledgers holdfast.Entity[string, []int]
	entries           [2]holdfast.Read[string, []int, void, []int]
	note              holdfast.Update[string, []int, int, void]
	booked            holdfast.Event[int]
	book              holdfast.Workflow[int, void]
	onLedger          holdfast.Part
	parts             holdfast.Parts // without onLedger
}

// newBooks returns books whose event names the ledger by its kind, or by the key of its affinity.
func newBooks(byAffinity bool) *books {
	office := holdfast.NewAffinity[string]("office")
	b := &books{accounts: holdfast.NewEntity[[]int]("account"), ledgers: holdfast.NewEntity[[]int]("ledger")}
	second := b.ledgers.Ref("b")
	if byAffinity {
		b.ledgers, second = holdfast.NewEntityIn[[]int](office, "ledger"), office.Ref("b")
	}
	b.booked = holdfast.NewEvent("booked", func(int) []holdfast.Ref { return []holdfast.Ref{b.accounts.Ref("a"), second} })
	b.book = holdfast.NewWorkflow[int, void]("book")
	b.note = holdfast.NewUpdate[int, void](b.ledgers, "note")
	keep := func(ctx *holdfast.EventContext[[]int], n int) error {
		ctx.State = append(ctx.State, n)
		return nil
	}
	b.onLedger = holdfast.On(b.ledgers, b.booked, keep)
	b.parts = holdfast.Parts{
		holdfast.On(b.accounts, b.booked, keep),
		b.note.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]int], n int) error {
			ctx.State = append(ctx.State, n)
			return nil
		})),
		b.book.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, n int) error {
			b.booked.Send(ctx, n)
			return nil
		})),
	}
	for n, kind := range []holdfast.Entity[string, []int]{b.accounts, b.ledgers} {
		b.entries[n] = holdfast.NewRead[void, []int](kind, "entries")
		b.parts = append(b.parts, b.entries[n].Handle(func(ctx *holdfast.ReadContext[[]int], _ void) ([]int, error) { return ctx.State, nil }))
	}
	return b
}

// shown returns the numbers of the account and the ledger.
func (b *books) shown(c holdfast.Caller) string {
	account, err := b.entries[0].Call(c, "a", holdfast.None)
	ledger, again := b.entries[1].Call(c, "b", holdfast.None)
	return fmt.Sprint(account, ledger, errors.Join(err, again))
}

func TestEventIsAppliedNowhereIfANamedKeyHasNoHandler(t *testing.T) {
	for _, byAffinity := range []bool{false, true} {
		b := newBooks(byAffinity)
		holdfasttest.Run(t, holdfast.NewApp("books", b.parts...), func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				c = w.UntilAnswered(c)
				if err := b.booked.Raise(c, 1); !errors.Is(err, holdfast.ErrQuarantined) || !strings.Contains(err.Error(), "has no handler at") {
					w.Fatalf("by affinity %v: got %v, want quarantined", byAffinity, err)
				}
				if got := b.shown(c); got != "[] [] <nil>" {
					w.Fatalf("by affinity %v: got %s, want no entries", byAffinity, got)
				}
			})
		}, holdfasttest.AllFaults(), holdfasttest.Seeds(4))
	}
}

func TestSentEventWithoutAHandlerCanBeRedeliveredOnceItHasOne(t *testing.T) {
	for _, byAffinity := range []bool{false, true} {
		b := newBooks(byAffinity)
		p := newPlant(t, 0, b.parts...)
		p.request(ask(msg.OperationCall, b.book.Ref("w"), msg.HandlerRun, "7"))
		var letter *msg.DeadLetter
		var at msg.Partition
		p.runUntil(func() bool {
			for n, partition := range p.partitions {
				for _, d := range partition.Tables().DeadLetters.Values() {
					letter, at = d, msg.Partition(n)
				}
			}
			return letter != nil && len(p.work) == 0
		})
		p.app = holdfast.NewApp("app", append(b.parts, b.onLedger)...)
		p.start()
		p.step(at, msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationRedeliver, Invocation: letter.ID}, Waiter: &reply{}})
		p.runUntil(func() bool { return len(p.work) == 0 })
		var got []string
		for _, ref := range []msg.Ref{{Kind: "account", Key: "a"}, {Kind: "ledger", Key: "b"}} {
			for _, partition := range p.partitions {
				if state := partition.State(ref); state.Exists {
					got = append(got, string(state.Root.Body))
				}
			}
		}
		if fmt.Sprint(got) != "[[7] [7]]" {
			t.Errorf("by affinity %v: got %v, want 7 in both", byAffinity, got)
		}
	}
}

// TestRaiseOrdersEventsAndLaterMessages has a lock that outlasts the patience of an event, which then steps back.
func TestRaiseOrdersEventsAndLaterMessages(t *testing.T) {
	b := newBooks(false)
	audit := holdfast.NewWorkflow[holdfast.Ref, void]("audit")
	audits := audit.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, _ holdfast.Ref) error { return ctx.Sleep(16 * time.Second) })).
		Locks(func(key holdfast.Ref) []holdfast.Ref { return []holdfast.Ref{key} })
	app := holdfast.NewApp("books", append(b.parts, b.onLedger, audits)...)
	for _, locked := range []holdfast.Ref{b.accounts.Ref("a"), b.ledgers.Ref("b")} {
		holdfasttest.Run(t, app, func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				c = w.UntilAnswered(c)
				_, err := audit.Submit(c, "x", locked)
				w.Sleep(c, time.Second)
				for n := range 3 {
					err = errors.Join(err, b.booked.Raise(c, n))
				}
				_, noted := b.note.Call(c, "b", 9)
				if got, want := b.shown(c), "[0 1 2] [0 1 2 9] <nil>"; got != want || err != nil || noted != nil {
					w.Fatalf("got %s and the errors %v, %v, want %s", got, err, noted, want)
				}
			})
		}, holdfasttest.AllFaults(), holdfasttest.Seeds(3))
	}
}
