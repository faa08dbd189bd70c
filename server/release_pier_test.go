//go:build integration

package server

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The pier extends the depot in the data of release 0.4.0 and later. Its code sees values that a server makes up, such as
// ids and random numbers. A file NAME.json beside the data has those values, and later versions must give the same.
// Never change what the pier stores or asks for.

// logbook has the values that a run, an activity or a client has seen, by their names.
type logbook map[string]string

// pier is the application of one file of golden data.
type pier struct {
	depot *holdfast.App
	// holds has a channel for each key while the data is written. An attempt runs until its channel is closed.
	holds map[string]chan struct{}

	endpoint string // the URL of the feed's receiver
	posts    livetest.Buffer

	hasSlipway bool
	hasJetty   bool
	additions  []addition
	isRestored bool            // the data is a backup
	caulked    livetest.Buffer // a line for each attempt of caulk since the data was opened

	server atomic.Pointer[runningServer] // that gets the requests to another application

	mutex sync.Mutex
	seen  map[string]logbook
}

func (p *pier) writes() bool { return p.holds != nil }

// note records values while the data is written.
func (p *pier) note(name string, book logbook) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.writes() {
		p.seen[name] = maps.Clone(book)
	}
}

// noted returns a copy of the recorded values, or nil.
func (p *pier) noted(name string) logbook {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return maps.Clone(p.seen[name])
}

// itinerary is the input of a voyage. The id of most runs is Key-Leg.
type itinerary struct{ Key, Leg, Cargo string }

func (in itinerary) name() string { return in.Key + "-" + in.Leg }

// addresses has a kind without an affinity, and one with an affinity.
type addresses struct{ Rack, Bollard holdfast.Address[crate] }

// prices are in euros in version 0. Each later version has a unit of a tenth.
type prices struct {
	Base  int
	Items holdfast.Map[string, int]
	Paid  holdfast.List[int]
}

var (
	voyage = holdfast.NewWorkflow[itinerary, logbook]("voyage")
	moor   = holdfast.NewSignal[string](voyage, "moor")
	sound  = holdfast.NewActivity[itinerary, string]("sound")
	relay  = holdfast.NewActivity[addresses, addresses]("relay")
	tide   = holdfast.NewEvent("tide", func(key string) []holdfast.Ref {
		return []holdfast.Ref{racks.Ref(key + "-afloat"), racks.Ref(key + "-held")}
	})

	bollards = holdfast.NewEntityIn[[]string](holdfast.NewAffinity[string]("moorings"), "bollard")
	tie      = holdfast.NewUpdate[crate, holdfast.Void](bollards, "tie")
	buoys    = holdfast.NewEntity[logbook]("buoy")
	ringBell = holdfast.NewUpdate[string, holdfast.Void](buoys, "ring")
	bulletin = holdfast.NewFeed[crate]("bulletin")

	// A tariff converts each entry when it is read, and a fare its whole state at once.
	tariffs = holdfast.NewEntity[prices]("tariff")
	fares   = holdfast.NewEntity[prices]("fare")
)

// cargo is larger than the input that a step keeps.
var cargo = strings.Repeat("timber, ", 320)

// app returns the depot with a version of the pier. The data has been served by the versions 0 and 1.
func (p *pier) app(version int) *holdfast.App {
	base := p.depot
	if p.hasSlipway {
		base = holdfast.NewApp("depot", base, p.slipwayApp(version))
	}
	if p.hasJetty {
		base = holdfast.NewApp("depot", base, p.jettyApp())
	}
	for _, a := range p.additions {
		base = holdfast.NewApp("depot", base, a.app(p))
	}
	return holdfast.NewApp("depot", base,
		voyage.Handle(func(ctx *holdfast.WorkflowContext, in itinerary) (logbook, error) {
			return (&sailing{p, in, version, logbook{}}).run(ctx)
		}).Retain(ages).Locks(keyOfLegs("held", "holder", "heir", "waiter")).Shares(keyOfLegs("shared", "sharer")),
		sound.Handle(p.sound, holdfast.Retry{First: 10 * time.Millisecond}, holdfast.Within(ages)),
		relay.Handle(func(_ context.Context, to addresses) (addresses, error) { return to, nil }),
		holdfast.On(racks, tide, func(ctx *holdfast.EventContext[rack], _ string) error {
			ctx.State.Arrived.Append("tide")
			return nil
		}),
		tie.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], c crate) error {
			ctx.State = append(ctx.State, c.Name)
			bulletin.Append(ctx, ctx.Key(), c)
			return nil
		})),
		buoys.Options(holdfast.EntityOptions[logbook]{OnCreate: p.createBuoy}),
		ringBell.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[logbook], bell string) error {
			ctx.State["bell"] += bell
			return nil
		})),
		bulletin.Options(holdfast.FeedOptions{Keep: 3, For: ages}),
		pricesApp(tariffs, holdfast.EntityOptions[prices]{Version: version, MigrateEntry: func(from int, _ string, entry []byte) (any, error) {
			var price int
			err := json.Unmarshal(entry, &price)
			return converted(price, from, version), err
		}}),
		pricesApp(fares, holdfast.EntityOptions[prices]{Version: version, Migrate: func(from int, state []byte) (prices, error) {
			return migratePrices(state, from, version)
		}}))
}

// keyOfLegs returns a function that names a rack for the runs of some legs.
func keyOfLegs(rack string, legs ...string) func(itinerary) []holdfast.Ref {
	return func(in itinerary) []holdfast.Ref {
		if !slices.Contains(legs, in.Leg) {
			return nil
		}
		return []holdfast.Ref{racks.Ref(in.Key + "-" + rack)}
	}
}

// sound stows a crate, and returns the id of its attempts. While the data is written, it does that only for the leg "ids".
func (p *pier) sound(ctx context.Context, in itinerary) (string, error) {
	id := holdfast.AttemptFrom(ctx).ID
	if _, err := stow.Call(holdfast.ClientFrom(ctx), in.name()+"-sounded", crateOf(id)); err != nil {
		return "", err
	}
	if !p.writes() || in.Leg == "ids" {
		return id, nil
	}
	p.note(in.name()+" attempt", logbook{"id": id})
	switch in.Leg {
	case "aground":
		return "", errLost.Withf("aground")
	case "running":
		select {
		case <-p.holds[in.Key]:
		case <-ctx.Done():
		}
	}
	return "", holdfast.RetryAfter(errors.New("too shallow"), soon)
}

func (p *pier) createBuoy(ctx *holdfast.InitContext) (book logbook, err error) {
	in := itinerary{Key: ctx.Key(), Leg: "buoy"}
	book = logbook{"id": ctx.NewID()}
	p.note(in.name(), book)
	book["attempt"], err = sound.Call(ctx, in)
	return book, err
}

var pricesHandlers = map[holdfast.Entity[string, prices]]struct {
	charge holdfast.Update[string, prices, map[string]int, holdfast.Void]
	quote  holdfast.Read[string, prices, holdfast.Void, string]
}{
	tariffs: {holdfast.NewUpdate[map[string]int, holdfast.Void](tariffs, "charge"), holdfast.NewRead[holdfast.Void, string](tariffs, "quote")},
	fares:   {holdfast.NewUpdate[map[string]int, holdfast.Void](fares, "charge"), holdfast.NewRead[holdfast.Void, string](fares, "quote")},
}

func pricesApp(kind holdfast.Entity[string, prices], options holdfast.EntityOptions[prices]) *holdfast.App {
	if options.Version == 0 {
		options = holdfast.EntityOptions[prices]{}
	}
	handlers := pricesHandlers[kind]
	return holdfast.NewApp("prices", kind.Options(options),
		handlers.charge.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[prices], items map[string]int) error {
			ctx.State.Base++
			for _, name := range slices.Sorted(maps.Keys(items)) {
				ctx.State.Items.Put(name, items[name])
				ctx.State.Paid.Append(items[name])
			}
			return nil
		})),
		handlers.quote.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[prices]) (string, error) {
			return fmt.Sprint(ctx.State.Base, maps.Collect(ctx.State.Items.All()), slices.Collect(ctx.State.Paid.All())), nil
		})))
}

func converted(price, from, to int) int {
	for range to - from {
		price *= 10
	}
	return price
}

func migratePrices(state []byte, from, to int) (now prices, err error) {
	var old struct {
		Base  int
		Items map[string]int
		Paid  []int
	}
	err = json.Unmarshal(state, &old)
	now.Base = converted(old.Base, from, to)
	for _, name := range slices.Sorted(maps.Keys(old.Items)) {
		now.Items.Put(name, converted(old.Items[name], from, to))
	}
	for _, price := range old.Paid {
		now.Paid.Append(converted(price, from, to))
	}
	return now, err
}

// sailing is one execution of a voyage.
type sailing struct {
	pier *pier
	itinerary
	version int
	book    logbook
}

func (s *sailing) run(ctx *holdfast.WorkflowContext) (logbook, error) {
	s.book["run"] = ctx.ID()
	s.book["began"] = ctx.Now().UTC().Format(time.RFC3339Nano)
	s.book["cargo"] = fmt.Sprintf("%x", sha256.Sum256([]byte(s.Cargo)))
	s.draw(ctx, "first")
	if s.Leg == "first-lap" {
		return voyage.Tail(ctx, ctx.ID(), itinerary{Key: s.Key, Leg: "second-lap"})
	}
	if err := s.sail(ctx); err != nil {
		return nil, err
	}
	if id := ctx.NewID(); slices.Contains(slices.Collect(maps.Values(s.book)), id) {
		return nil, fmt.Errorf("the run has got the id %s twice", id)
	}
	return s.book, nil
}

func (s *sailing) sail(ctx *holdfast.WorkflowContext) (err error) {
	switch s.Leg {
	case "ids":
		return s.drawEverywhere(ctx)
	case "old-way", "new-way":
		return s.patch(ctx)
	case "undo", "undoing":
		return s.undo(ctx)
	case "large", "doomed":
		return s.carry(ctx)
	case "holder", "heir", "waiter":
		return s.hold(ctx)
	case "joiner":
		return s.call(ctx, "joined")
	case "address":
		return s.address(ctx)
	case "shallow", "running", "aground":
		err = s.stow(ctx, s.book["first id"])
		s.note()
		if err == nil {
			s.book["attempt"], err = sound.Call(ctx, s.itinerary)
		}
		return err
	case "restarted":
		return s.restart(ctx)
	case "service":
		s.note()
		s.book["hoisted"], err = hoist.Call(ctx, s.Key, s.name()+"-slow")
		return err
	}
	return s.moor(ctx)
}

func (s *sailing) draw(ctx *holdfast.WorkflowContext, when string) {
	s.book[when+" id"] = ctx.NewID()
	s.book[when+" numbers"] = fmt.Sprint(ctx.Rand().Uint64(), ctx.Rand().IntN(1000), ctx.Rand().Float64())
}

func (s *sailing) note() { s.pier.note(s.name(), s.book) }

// moor waits until a later version has opened the data.
func (s *sailing) moor(ctx *holdfast.WorkflowContext) (err error) {
	s.note()
	s.book["signal"], err = moor.Receive(ctx).Await(ctx)
	return err
}

func (s *sailing) stow(ctx *holdfast.WorkflowContext, name string) error {
	_, err := stow.Call(ctx, s.name(), crateOf(name))
	return err
}

// call waits for another leg with the same cargo.
func (s *sailing) call(ctx *holdfast.WorkflowContext, leg string) error {
	s.note()
	in := itinerary{s.Key, leg, s.Cargo}
	book, err := voyage.Call(ctx, in.name(), in)
	s.book["other"] = book["first id"]
	return err
}

// drawEverywhere uses all sources of ids, between each other.
func (s *sailing) drawEverywhere(ctx *holdfast.WorkflowContext) (err error) {
	child := voyage.Start(ctx, "", itinerary{Key: s.Key, Leg: "unnamed"})
	voyage.Send(ctx, "", itinerary{Key: s.Key, Leg: "detached"})
	promise := holdfast.NewPromise[string](ctx)
	s.book["promise"] = promise.Ref().ID
	strand := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
		s.draw(ctx, "strand")
		return holdfast.Step(ctx, "look", func(ctx context.Context) (string, error) { return holdfast.AttemptFrom(ctx).ID, nil })
	})
	if s.book["step"], err = strand.Await(ctx); err != nil {
		return err
	}
	if s.book["attempt"], err = sound.Call(ctx, s.itinerary); err != nil {
		return err
	}
	s.draw(ctx, "second")
	s.book["now"] = ctx.Now().UTC().Format(time.RFC3339Nano)
	s.note()
	if s.book["kept"], err = promise.Await(ctx); err != nil {
		return err
	}
	book, err := child.Await(ctx)
	s.book["other"] = book["first id"]
	return err
}

func (s *sailing) patch(ctx *holdfast.WorkflowContext) error {
	s.book["way"] = "old"
	if s.version > 0 && ctx.Patch("pilot") {
		s.book["way"] = "new"
	}
	err := errors.Join(s.stow(ctx, s.book["way"]), s.moor(ctx))
	s.book["late patch"] = fmt.Sprint(ctx.Patch("late"))
	return err
}

// undo fails after the wait, or waits between its compensations.
func (s *sailing) undo(ctx *holdfast.WorkflowContext) error {
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { return s.stow(ctx, "clean") })
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		if s.Leg == "undoing" {
			s.draw(ctx, "last")
			if err := s.moor(ctx); err != nil {
				return err
			}
		}
		return s.stow(ctx, s.book["last id"])
	})
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return s.stow(ctx, s.book["first id"]) })
	err := s.stow(ctx, "done")
	if err == nil && s.Leg == "undo" {
		s.draw(ctx, "last")
		err = s.moor(ctx)
	}
	return errors.Join(errLost.Withf("sunk"), err)
}

// carry passes a large input to an activity, an entity and a child.
func (s *sailing) carry(ctx *holdfast.WorkflowContext) error {
	wrapped, err := wrap.Call(ctx, crate{Name: s.book["first id"], Tags: []string{s.Cargo}})
	if err != nil {
		return err
	}
	if _, err := stow.Call(ctx, s.name(), wrapped); err != nil {
		return err
	}
	return s.call(ctx, s.Leg+"-child")
}

// hold works under the lock of one rack. The heir is a child of the holder.
func (s *sailing) hold(ctx *holdfast.WorkflowContext) error {
	if s.Leg == "heir" {
		if err := s.moor(ctx); err != nil {
			return err
		}
	}
	if _, err := stow.Call(ctx, s.Key+"-held", crateOf(s.Leg)); err != nil || s.Leg != "holder" {
		return err
	}
	stow.Send(ctx, s.Key+"-held", crateOf("sent"))
	return s.call(ctx, "heir")
}

func (s *sailing) address(ctx *holdfast.WorkflowContext) error {
	to, err := relay.Call(ctx, addresses{stow.To(s.name()), tie.To(s.name())})
	if err := errors.Join(err, s.moor(ctx)); err != nil {
		return err
	}
	to.Rack.Send(ctx, crateOf("by address"))
	to.Bollard.Send(ctx, crateOf("by address"))
	return nil
}

// restart is restarted from its second step while the data is written.
func (s *sailing) restart(ctx *holdfast.WorkflowContext) error {
	err := s.stow(ctx, s.book["first id"])
	s.draw(ctx, "second")
	return errors.Join(err, s.stow(ctx, s.book["second id"]), s.moor(ctx))
}
