//go:build integration

package rolling

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// This file is the program of all processes. It also compiles alone in the last release.

// roleVariable makes the test binary a process of the drill. It has one of the roles, and then the arguments of that.
const roleVariable = "HOLDFAST_TEST_ROLE"

const (
	rolePlain   = "plain"   // the parts that need no other application
	roleFull    = "full"    // all parts; it takes the addresses of the partners
	rolePartner = "partner" // another application; it takes its name, and the address of a server with roleFull
)

const (
	pool       = "clerks"
	partitions = 8
)

// partners names the other applications. The first has the last release, and the second this tree.
var partners = [2]string{"old", "new"}

func TestMain(m *testing.M) {
	words := strings.Split(os.Getenv(roleVariable), "\n")
	switch role, arguments := words[0], words[1:]; role {
	case rolePlain:
		server.Main(holdfast.NewApp("office", plainParts()))
	case roleFull:
		server.Main(holdfast.NewApp("office", plainParts(), laterParts(arguments)))
	case rolePartner:
		server.Main(partnerApp(arguments[0], arguments[1]))
	default:
		m.Run()
	}
}

type (
	flow = *holdfast.WorkflowContext
	void = holdfast.Void
)

// entry is a text for a book.
type entry struct{ Book, Text string }

var (
	books = holdfast.NewEntity[[]string]("book")
	add   = holdfast.NewUpdate[string, int](books, "add") // returns the number of entries
	tick  = holdfast.NewUpdate[int, int](books, "tick")   // is for services
	show  = holdfast.NewRead[void, []string](books, "show")

	record = holdfast.NewActivity[entry, int]("record") // runs on a worker
	relay  = holdfast.NewWorkflow[entry, int]("relay")

	// A watch has a vigil as its child, which enters a new ID before and after the signal.
	watch = holdfast.NewWorkflow[void, string]("watch")
	vigil = holdfast.NewWorkflow[string, string]("vigil")
	wake  = holdfast.NewSignal[void](vigil, "wake")

	// An errand enters a text by a child, and then fails unless another book has an entry.
	errand = holdfast.NewWorkflow[void, int]("errand")
	check  = holdfast.NewRead[void, void](books, "check")

	pay   = holdfast.NewWorkflow[string, int]("pay") // fails for an empty text
	payer = holdfast.NewWorkflow[holdfast.ConflictPolicy, int]("payer")

	quiz     = holdfast.NewWorkflow[void, int]("quiz")
	question = holdfast.NewRequest[string, int](quiz, "question")
)

// childOf returns the ID of a child. It differs from that of the parent, so that the two often have different owners.
func childOf(id string) string { return id + "-child" }

func plainParts() holdfast.Parts {
	return holdfast.Parts{
		add.Handle(enter),
		tick.Handle(func(ctx *holdfast.UpdateContext[[]string], _ int) (int, error) { return enter(ctx, "tick") }),
		show.Handle(func(ctx *holdfast.ReadContext[[]string], _ void) ([]string, error) { return ctx.State, nil }),
		record.Handle(enterFromActivity, holdfast.Pool(pool)),
		relay.Handle(func(ctx flow, e entry) (int, error) { return record.Call(ctx, e) }),
		watch.Handle(func(ctx flow, _ void) (string, error) { return vigil.Call(ctx, childOf(ctx.ID()), ctx.ID()) }),
		vigil.Handle(keepVigil),
		errand.Handle(runErrand),
		check.Handle(func(ctx *holdfast.ReadContext[[]string], none void) (void, error) {
			if len(ctx.State) == 0 {
				return none, holdfast.ErrDenied
			}
			return none, nil
		}),
		pay.Handle(func(ctx flow, text string) (int, error) {
			if text == "" {
				return 0, holdfast.ErrDenied
			}
			return add.Call(ctx, ctx.ID(), text)
		}),
		payer.Handle(func(ctx flow, policy holdfast.ConflictPolicy) (int, error) {
			id, _, _ := strings.Cut(ctx.ID(), ".")
			return pay.Call(ctx, id, string(policy)+" of a child", holdfast.OnConflict(policy))
		}),
		quiz.Handle(answerOnce),
	}
}

func enter(ctx *holdfast.UpdateContext[[]string], text string) (int, error) {
	ctx.State = append(ctx.State, text)
	return len(ctx.State), nil
}

// enterFromActivity has one effect only if all attempts make the same idempotency key, also on workers of different releases.
func enterFromActivity(ctx context.Context, e entry) (int, error) {
	return add.Call(holdfast.ClientFrom(ctx), e.Book, e.Text)
}

func keepVigil(ctx flow, book string) (string, error) {
	id := ctx.NewID()
	ctx.OnFailure(func(ctx flow) error {
		_, err := add.Call(ctx, book, "undone")
		return err
	})
	if _, err := add.Call(ctx, book, id); err != nil {
		return "", err
	}

	if _, err := wake.Receive(ctx).Await(ctx); err != nil {
		return "", err
	}
	_, err := relay.Call(ctx, "", entry{book, id})
	return id, err
}

// permitOf returns the book that lets an errand succeed.
func permitOf(id string) string { return id + "-permit" }

func runErrand(ctx flow, _ void) (int, error) {
	if _, err := relay.Call(ctx, childOf(ctx.ID()), entry{ctx.ID(), "before"}); err != nil {
		return 0, err
	}
	if _, err := check.Call(ctx, permitOf(ctx.ID()), holdfast.None); err != nil {
		return 0, err
	}
	return add.Call(ctx, ctx.ID(), "after")
}

func answerOnce(ctx flow, _ void) (int, error) {
	asked, err := question.Receive(ctx).Await(ctx)
	if err != nil {
		return 0, err
	}
	count, err := add.Call(ctx, ctx.ID(), asked.In)
	if err != nil {
		return 0, err
	}
	asked.Reply(ctx, count, nil)
	return count, nil
}

// These belong to roleFull.
var (
	counter = holdfast.NewQueue("counter")
	outer   = holdfast.NewWorkflow[void, int]("outer")  // holds the only permit of the queue while it calls inner
	inner   = holdfast.NewWorkflow[entry, int]("inner") // calls stamp, and then another outer
	stamp   = holdfast.NewActivity[entry, int]("stamp") // has at most one attempt, in a queue
	desk    = holdfast.NewQueue("desk")

	mailbox = holdfast.NewWorkflow[void, void]("mailbox")
	mail    = holdfast.NewSignal[string](mailbox, "mail", holdfast.StartsRun())

	order = holdfast.NewWorkflow[string, int]("order") // calls the shipment of a partner
)

// shipmentOf returns the workflow of a partner, which enters the partner's name into a book of its caller.
func shipmentOf(partner string) holdfast.Workflow[string, int] {
	return holdfast.NewWorkflow[string, int]("shipment-" + partner)
}

func laterParts(partnerAddresses []string) holdfast.Parts {
	one := holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}
	parts := holdfast.Parts{
		counter.Options(one),
		outer.InQueue(counter, nil),
		outer.Handle(func(ctx flow, _ void) (int, error) {
			return inner.Call(ctx, childOf(ctx.ID()), entry{ctx.ID(), "stamped"})
		}),
		inner.Handle(func(ctx flow, e entry) (int, error) {
			if _, err := stamp.Call(ctx, e); err != nil {
				return 0, err
			}
			return outer.Call(ctx, childOf(ctx.ID()), holdfast.None)
		}),
		desk.Options(one),
		stamp.InQueue(desk, func(e entry) holdfast.Ticket { return holdfast.Ticket{Key: e.Book} }),
		stamp.Handle(enterFromActivity, holdfast.AtMostOnce()),

		mailbox.Handle(holdfast.Plain(func(ctx flow) error {
			text, err := mail.Receive(ctx).Await(ctx)
			if err != nil {
				return err
			}
			_, err = add.Call(ctx, ctx.ID(), text)
			return err
		})),
		order.Handle(func(ctx flow, partner string) (int, error) { return shipmentOf(partner).Call(ctx, "", ctx.ID()) }),
	}
	for i, partner := range partners {
		parts = append(parts, holdfast.Remote(partner, holdfast.Dial("http://"+partnerAddresses[i]), shipmentOf(partner)))
	}
	return parts
}

func partnerApp(name, office string) *holdfast.App {
	return holdfast.NewApp(name,
		holdfast.Remote("office", holdfast.Dial("http://"+office), books),
		shipmentOf(name).Handle(func(ctx flow, book string) (int, error) { return add.Call(ctx, book, name) }))
}
