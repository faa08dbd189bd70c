//go:build integration

package books

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

type item struct {
	Key    string
	Number int // from 1
}

func (it item) String() string { return fmt.Sprintf(`{"Key":%q,"Number":%d}`, it.Key, it.Number) }

// target is a receiver of items. An empty form means that those triggers cannot name it.
type target struct {
	ofSource, ofSubscription, ofSchedule string

	queue   string // that can limit it
	once    bool   // a key takes one item
	joins   bool   // a start with the input of the key's run is a repeat
	ordered bool   // a key takes its items in order
}

func (t target) isService() bool { return strings.HasPrefix(t.ofSource, "service/") }

var targets = map[string]target{
	"update":   {ofSource: "entity/cart/take", ofSubscription: `{"kind":"cart","handler":"take"}`, ordered: true},
	"message":  {ofSource: "machine/lamp/take", ofSubscription: `{"kind":"lamp","handler":"take"}`, ordered: true},
	"signal":   {ofSource: "signal/waiter/take", once: true},
	"workflow": {ofSource: "workflow/take", ofSchedule: "take", queue: "jobs", once: true, joins: true},
	"topic":    {ofSource: "topic/relay", ordered: true},

	"service": {ofSource: "service/Plain/take", ofSubscription: `{"to":"service/Plain/take"}`, ofSchedule: "service/Plain/take", queue: "service:Plain"},
	"object": {ofSource: "service/Object/take", ofSubscription: `{"to":"service/Object/take"}`, ofSchedule: "service/Object/KEY/take",
		queue: "service:Object", ordered: true},
	"shared handler": {ofSource: "service/Shared/take", ofSubscription: `{"to":"service/Shared/take"}`, ofSchedule: "service/Shared/KEY/take",
		queue: "service:Shared"},
	"workflow of a service": {ofSource: "service/Flow/take", ofSubscription: `{"to":"service/Flow/take"}`, ofSchedule: "service/Flow/take",
		queue: "service:Flow", once: true},
}

type void = holdfast.Void

// newApp returns the targets in Go, which have one name and write their items into a book.
func newApp(name string, takes time.Duration) *holdfast.App {
	var (
		write   = holdfast.NewUpdate[int, void](holdfast.NewEntity[[]int]("book"), "write")
		update  = holdfast.NewUpdate[item, void](holdfast.NewEntity[int]("cart"), name)
		lamps   = holdfast.NewMachine[int]("lamp")
		message = holdfast.NewMessage[item](lamps, name)
		waiter  = holdfast.NewWorkflow[int, void]("waiter")
		signal  = holdfast.NewSignal[item](waiter, name)
		job     = holdfast.NewWorkflow[item, void](name)
	)
	work := func(ctx *holdfast.WorkflowContext, it item) error {
		err := ctx.Sleep(takes)
		write.Send(ctx, "all", it.Number)
		return err
	}
	return holdfast.NewApp("books",
		write.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]int], number int) error {
			ctx.State = append(ctx.State, number)
			return nil
		})),
		update.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], it item) error {
			time.Sleep(takes)
			write.Send(ctx, "all", it.Number)
			return nil
		})),
		lamps.Handle(lamps.State("on").When(message.Do(func(m *holdfast.MachineContext[int], it item) error {
			time.Sleep(takes)
			write.Send(m, "all", it.Number)
			return nil
		}))),
		waiter.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, _ int) error {
			it, err := signal.Receive(ctx).Await(ctx)
			if err != nil {
				return err
			}
			return work(ctx, it)
		})),
		job.Handle(holdfast.NoResult(work)),
		job.InQueue(holdfast.NewQueue("jobs"), func(item) holdfast.Ticket { return holdfast.Ticket{} }),
	)
}

// effects returns the numbers of the items that any target has taken, in that order.
func (s *site) effects() []int {
	var book struct{ State []int }
	s.must(json.Unmarshal([]byte(s.want("GET /v1/entities/book/all", "^(?:200|404) (.*)")), &book))
	taken, _ := s.service.effects()
	return append(book.State, taken...)
}
