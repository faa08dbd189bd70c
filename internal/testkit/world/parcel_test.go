//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Parcels are runs that are open during the upgrade. The second version has other types for
// all of them. For some it also passes another value, or ends earlier or later.

type parcel struct {
	Token, Cell string
	Change      int
	Pad         string
	Express     bool
}

// newParcel is parcel in the second version.
type newParcel struct {
	Coupon      string
	Express     bool
	Pad         string
	Change      int
	Cell, Token string
	Sent        time.Time
}

// The changes of the second version. Only the last two park a run.
const (
	onlyTypes = iota
	endsLater
	otherValue
	endsEarlier
	changes
)

// parcelsOf has the declarations of one version.
type parcelsOf[P any] struct {
	run     holdfast.Workflow[P, string]
	release holdfast.Signal[holdfast.Void]
	weigh   holdfast.Activity[P, int]
}

func declareParcels[P any]() parcelsOf[P] {
	run := holdfast.NewWorkflow[P, string]("parcel")
	return parcelsOf[P]{run, holdfast.NewSignal[holdfast.Void](run, "release"), holdfast.NewActivity[P, int]("weigh")}
}

var parcels, newParcels = declareParcels[parcel](), declareParcels[newParcel]()

func (d parcelsOf[P]) parts(fn func(*holdfast.WorkflowContext, P) (string, error)) holdfast.Parts {
	return holdfast.Parts{d.run.Handle(fn), d.weigh.Handle(func(context.Context, P) (int, error) { return 1, nil })}
}

// prepare does the steps that both versions have.
func (d parcelsOf[P]) prepare(ctx *holdfast.WorkflowContext, p P, cell, token string) error {
	if _, err := d.weigh.Call(ctx, p); err != nil {
		return err
	}
	return until(ctx, func() error { _, err := cellAdd.Call(ctx, cell, token); return err })
}

func doParcel(ctx *holdfast.WorkflowContext, p parcel) (string, error) {
	if err := parcels.prepare(ctx, p, p.Cell, p.Token); err != nil {
		return "", err
	}
	_, err := parcels.release.Receive(ctx).Await(ctx)
	return p.Token, err
}

func doNewParcel(ctx *holdfast.WorkflowContext, p newParcel) (string, error) {
	p.Express = p.Change == otherValue
	if err := newParcels.prepare(ctx, p, p.Cell, p.Token); err != nil || p.Change == endsEarlier {
		return p.Token, err
	}
	if _, err := newParcels.release.Receive(ctx).Await(ctx); err != nil || p.Change != endsLater {
		return p.Token, err
	}
	return p.Token, ctx.Sleep(time.Millisecond)
}

// parcel starts a run with both types, and follows it to its end. It accepts differences when the
// run is parked, and at random.
func (l *ledger) parcel(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	t := l.newToken(key(c))
	id := "p" + t.name
	p := parcel{Token: t.name, Cell: t.cell, Change: c.Random.IntN(changes), Pad: strings.Repeat("x", c.Random.IntN(2)*2000)}
	insist := func(do func() error, allowed error) {
		for err := do(); err != nil && !errors.Is(err, allowed); err = do() {
			expect(w, err)
			c.Sleep(50 * time.Millisecond)
		}
	}
	insist(func() error { _, err := parcels.run.Submit(door, id, p); return err }, nil)
	t.acked = true
	c.Sleep(time.Duration(c.Random.Int64N(int64(time.Second))))
	insist(func() error { // the first version takes the new fields for unknown ones
		_, err := newParcels.run.Submit(door, id, newParcel{Token: p.Token, Cell: p.Cell, Change: p.Change, Pad: p.Pad})
		return err
	}, nil)
	insist(func() error { return parcels.release.Submit(door, id, holdfast.None) }, holdfast.ErrConflict)
	var s holdfast.WorkflowStatus
	for pause := 20 * time.Millisecond; s.Status != "completed"; pause = min(2*pause, 10*time.Second) {
		c.Sleep(pause)
		insist(func() (err error) { s, err = parcels.run.Status(door, id); return err }, nil)
		want := [changes]string{otherValue: "Express was false and is now true", endsEarlier: "but the code now ends"}[p.Change]
		if s.Parked != "" && (want == "" || !strings.Contains(s.Parked, want)) || s.Error != nil {
			w.Fail("parcel %s with change %d is %s: %s", id, p.Change, s.Status, fmt.Sprint(s.Parked, s.Error))
			return
		}
		if s.Parked != "" || c.Random.IntN(8) == 0 && p.Change != endsEarlier {
			insist(func() error { return parcels.run.Accept(door, id) }, holdfast.ErrConflict) // it may have ended
		}
	}
}
