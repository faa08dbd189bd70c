//go:build integration

package world

// Goal: in format 8, a program without Remote stores the same bytes as under release 0.10.0. Method: one world without faults runs
// a program that uses the API of that release. Each record of its log and each row of its state must equal a line of
// testdata/stored-0.10.0.txt. This file has written those lines in a checkout of 0.10.0, with
//
//	go test -tags integration ./internal/testkit/world -run StoresTheBytes -write-stored FILE
//
// The lines are never written by a later release.

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/program"
)

var writeStored = flag.String("write-stored", "", "write the records and rows of the small shop to this file")

var (
	tills     = holdfast.NewEntity[int]("till")
	tillAdd   = holdfast.NewUpdate[int, int](tills, "add")
	tillShare = holdfast.NewUpdate[int, holdfast.Void](tills, "share")
	errNoCash = holdfast.NewError("no_cash", holdfast.Conflict)

	sales    = holdfast.NewWorkflow[int, string]("sale")
	packing  = holdfast.NewWorkflow[string, string]("packing")
	handOver = holdfast.NewSignal[string](packing, "hand-over")
	labeling = holdfast.NewActivity[string, string]("label")
)

func smallShop() program.Program {
	return holdfast.NewApp("shop", holdfast.Carry("tenant"), sales.Handle(sell),
		tillAdd.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			if cents < 0 {
				return 0, errNoCash
			}
			ctx.State += cents
			return ctx.State, nil
		}),
		tillShare.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], cents int) error {
			tillAdd.Send(ctx, "keyed", cents, holdfast.IdempotencyKey("share"))
			tillAdd.Send(ctx, "delayed", cents, holdfast.After(2*time.Hour))
			tillAdd.Send(ctx, "failed", -cents)
			tillAdd.Remind(ctx, "interest", holdfast.After(3*time.Hour), 1)
			packing.Send(ctx, "sent", "gift")
			return nil
		})),
		labeling.Handle(func(_ context.Context, id string) (string, error) { return "label " + id, nil }),
		packing.Handle(func(ctx *holdfast.WorkflowContext, label string) (string, error) {
			to, err := handOver.Receive(ctx).Await(ctx)
			return label + " for " + to, err
		}),
	).Program()
}

func sell(ctx *holdfast.WorkflowContext, cents int) (string, error) {
	if _, err := tillAdd.Call(ctx, "sales", cents); err != nil {
		return "", err
	}
	label, err := labeling.Call(ctx, ctx.NewID())
	if err != nil {
		return "", err
	}
	tillAdd.Send(ctx, "tips", 1)
	packing.Start(ctx, "abandoned", label, holdfast.OnParentClose(holdfast.AbandonChild))

	packing.Start(ctx, "", label) // The end of the sale cancels it.
	if err := ctx.Sleep(time.Minute); err != nil {
		return "", err
	}
	handOver.Send(ctx, "sent", "bob")
	if _, err := packing.Call(ctx, "awaited", "box"); err != nil {
		return "", err
	}
	return "sold", nil
}

// shop is the client of the small shop. It calls pause while runs, timers and messages are open.
func shop(w *World, c *Client, pause func()) {
	must := func(_ any, err error) {
		if err != nil {
			w.Fail("%v", err)
		}
	}
	ctx := holdfast.NewClient(c.Conn()).With(c.Context())

	must(tillShare.Call(ctx, "main", 5, holdfast.IdempotencyKey("first"), holdfast.Header("tenant", "t")))
	must(tillAdd.Submit(ctx, "main", 7))
	must(sales.Submit(ctx, "s", 30, holdfast.Header("tenant", "t")))
	c.Sleep(time.Hour)
	pause()

	// The restart cancels the open children, and starts them over.
	must(nil, sales.RestartWith(ctx, "s", holdfast.RestartOptions{Force: true}))
	c.Sleep(time.Hour)
	must(nil, handOver.Submit(ctx, "awaited", "ann"))
	must(sales.Result(ctx, "s"))
	c.Sleep(2 * time.Hour)
}

// steady is a source of one number. Records have times, which then do not depend on how often the simulator draws a delay.
type steady struct{}

func (steady) Uint64() uint64 { return 0x9e3779b97f4a7c15 }

// storedBySmallShop returns a line for each record, and for each row in the middle and at the end.
func storedBySmallShop(t *testing.T) (lines []string) {
	w := New(Config{Seed: 1, Program: smallShop(), Partitions: 2, Memory: true, CacheBytes: 1})
	w.random = rand.New(steady{})
	opened := func() *group { return w.machines[0].process.groups[0] }

	// The log is trimmed, so each frame is read as soon as it is durable.
	var reader partition.Reader
	next := msg.FrameNumber(1)
	w.Always("the log is readable", func(State) error {
		for frame, err := range opened().host.Log().Frames(next) {
			if err == nil {
				err = reader.Read(&frame, func(position msg.Position, record []byte) error {
					lines = append(lines, fmt.Sprintf("record %d %x", position, record))
					return nil
				})
			}
			if err != nil {
				return err
			}
			next = frame.Number + 1
		}
		return nil
	})
	noteRows := func() {
		_ = opened().store.Scan("", "\xff\xff\xff", func(key, value []byte) bool { // Rows in memory never fail.
			lines = append(lines, fmt.Sprintf("row %q %x", key, value))
			return true
		})
	}

	w.Go("client", func(c *Client) { shop(w, c, noteRows) })
	if result := w.Run(); result.Violation != "" {
		t.Fatal(result.Violation)
	}
	noteRows()
	return lines
}

func TestProgramWithoutRemoteStoresTheBytesOfRelease0100(t *testing.T) {
	got := strings.Join(storedBySmallShop(t), "\n") + "\n"
	if *writeStored != "" {
		if err := os.WriteFile(*writeStored, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	want, err := os.ReadFile("testdata/stored-0.10.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	if text := difference(got, string(want)); text != "" {
		t.Errorf("%s\n-write-stored FILE writes all lines for a comparison", text)
	}
}

// Release 0.9.0 has written the lines of the same world in format 7.
func TestRecordsOfRelease090AreDecoded(t *testing.T) {
	text, err := os.ReadFile("testdata/stored-0.9.0.txt")
	if err != nil {
		t.Fatal(err)
	}

	count := 0
	for line := range strings.Lines(string(text)) {
		var position uint64
		var record []byte
		if _, err := fmt.Sscanf(line, "record %d %x", &position, &record); err != nil { // a row
			continue
		}
		count++
		if _, err := compressed.Decode(record); err != nil {
			t.Errorf("record %d: %v", position, err)
		}
	}
	if count == 0 {
		t.Error("the file has no records")
	}
}
