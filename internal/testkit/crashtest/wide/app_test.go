//go:build integration

package wide

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// This file is the program of the servers and workers. It also compiles alone in the last release.

const (
	boardVariable = "WIDE_BOARD"
	pool          = "renderers"
	width         = 8 // attempts of a fan-out that run together
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(boardVariable); dir != "" {
		server.Main(board(dir).app())
		return
	}
	m.Run()
}

// binding chooses the options of the activity of a fan-out.
type binding struct {
	name                 string
	pooled, queued, once bool
}

var bindings = []binding{
	{name: "plain"},
	{name: "queue", queued: true},
	{name: "once", once: true},
	{name: "workers", pooled: true},
	{name: "all", pooled: true, queued: true, once: true},
}

// bind limits the activity by the queue, or else by the concurrency.
func (how binding) bind(activity holdfast.Activity[string, holdfast.Void], queue holdfast.Queue, concurrency int,
	fn func(context.Context, string) (holdfast.Void, error),
) (parts holdfast.Parts) {
	var options []holdfast.ActivityOption
	if how.queued {
		parts = append(parts, activity.InQueue(queue, nil))
	} else {
		options = append(options, holdfast.Concurrency(concurrency))
	}
	if how.pooled {
		options = append(options, holdfast.Pool(pool))
	}
	if how.once {
		options = append(options, holdfast.AtMostOnce())
	}
	return append(parts, activity.Handle(fn, options...))
}

type fanOut struct {
	Binding  string
	Count    int
	Settings string // the input of each activity
}

type batch struct{ Count, InputBytes, ResultBytes int }

type item struct {
	Text        string
	ResultBytes int
}

// route has the workers of the two activities of a run.
type route struct{ First, Second string }

var (
	fanFlow     = holdfast.NewWorkflow[fanOut, string]("fan")
	familyFlow  = holdfast.NewWorkflow[fanOut, holdfast.Void]("family")
	childFlow   = holdfast.NewWorkflow[fanOut, holdfast.Void]("child")
	longFlow    = holdfast.NewWorkflow[batch, int]("long")
	publishFlow = holdfast.NewWorkflow[holdfast.Void, route]("publish")
	approval    = holdfast.NewSignal[holdfast.Void](publishFlow, "approval")

	waitFor = holdfast.NewActivity[string, holdfast.Void]("wait-for")
	crash   = holdfast.NewActivity[holdfast.Void, holdfast.Void]("crash")
	produce = holdfast.NewActivity[item, string]("produce")
	finish  = holdfast.NewActivity[holdfast.Void, holdfast.Void]("finish")
	locate  = holdfast.NewActivity[holdfast.Void, string]("locate")
	slow    = map[string]holdfast.Activity[string, holdfast.Void]{} // by binding

	errBroken = holdfast.NewError("broken", holdfast.Conflict)
)

// board is a directory that the test shares with all processes. Its files are flags, or lists with a line for each event.
type board string

func (b board) app() *holdfast.App {
	queue := holdfast.NewQueue("slow")
	parts := holdfast.Parts{
		fanFlow.Handle(fan), familyFlow.Handle(family), childFlow.Handle(callSlow), longFlow.Handle(long), publishFlow.Handle(publish),
		waitFor.Handle(b.waitFor), crash.Handle(b.crash), produce.Handle(b.produce), finish.Handle(b.finish),
		locate.Handle(b.locate, holdfast.Pool(pool)),
		queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: width}}),
	}

	for _, how := range bindings {
		slow[how.name] = holdfast.NewActivity[string, holdfast.Void]("slow-" + how.name)
		parts = append(parts, how.bind(slow[how.name], queue, width, b.slow))
	}
	return holdfast.NewApp("wide", parts)
}

// fan starts its activities in a scope, which it stops at the flag "stop".
func fan(ctx *holdfast.WorkflowContext, in fanOut) (string, error) {
	// A cleanup makes the run wait for its stopped activities.
	ctx.Cleanup(func(*holdfast.WorkflowContext) error { return nil })

	scope, stop := ctx.WithCancel()
	for range in.Count {
		slow[in.Binding].Start(scope, in.Settings)
	}
	_, err := waitFor.Call(ctx, "stop")
	stop()
	if err != nil {
		return "", err
	}

	_, err = crash.Call(ctx, holdfast.None)
	return "stopped", err
}

// family gives each activity to a child.
func family(ctx *holdfast.WorkflowContext, in fanOut) (holdfast.Void, error) {
	for n := range in.Count {
		childFlow.Start(ctx, fmt.Sprint(n), in)
	}
	return waitFor.Call(ctx, "stop")
}

func callSlow(ctx *holdfast.WorkflowContext, in fanOut) (holdfast.Void, error) {
	return slow[in.Binding].Call(ctx, in.Settings)
}

// long returns the bytes of all results. Its last step fails until the flag "fixed" is set.
func long(ctx *holdfast.WorkflowContext, in batch) (total int, err error) {
	var open []*holdfast.Future[string]
	for n := 1; n <= in.Count; n++ {
		open = append(open, produce.Start(ctx, item{Text: fmt.Sprintf("%0*d", in.InputBytes, n), ResultBytes: in.ResultBytes}))
		if len(open) < in.Count/100 && n < in.Count {
			continue
		}

		results, err := holdfast.All(ctx, open...)
		if err != nil {
			return 0, err
		}
		for _, result := range results {
			total += len(result)
		}
		open = nil
	}

	_, err = finish.Call(ctx, holdfast.None)
	return total, err
}

func publish(ctx *holdfast.WorkflowContext, _ holdfast.Void) (r route, err error) {
	if r.First, err = locate.Call(ctx, holdfast.None); err != nil {
		return r, err
	}
	if _, err := approval.Receive(ctx).Await(ctx); err != nil {
		return r, err
	}
	r.Second, err = locate.Call(ctx, holdfast.None, holdfast.WorkerKey(r.First))
	return r, err
}

// slow ignores its context, so that its task stays in the data after the stop.
func (b board) slow(ctx context.Context, settings string) (holdfast.Void, error) {
	if err := b.add("inputs", fmt.Sprint(len(settings))); err != nil {
		return holdfast.None, err
	}
	return b.waitFor(context.WithoutCancel(ctx), "release")
}

func (b board) waitFor(ctx context.Context, flag string) (holdfast.Void, error) {
	if err := b.add("waits-for-"+flag, "attempt"); err != nil {
		return holdfast.None, err
	}
	for !b.has(flag) && ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
	return holdfast.None, ctx.Err()
}

// crash kills its own process once, if the flag "crash" is set. It begins as soon as the record that starts it is durable.
func (b board) crash(ctx context.Context, _ holdfast.Void) (holdfast.Void, error) {
	if !b.has("crash") {
		return holdfast.None, b.add("release", "set")
	}

	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return holdfast.None, err
	}
	err = errors.Join(os.Remove(b.path("crash")), self.Kill())
	<-ctx.Done()
	return holdfast.None, err
}

func (b board) produce(_ context.Context, in item) (string, error) {
	return randomText(in.ResultBytes), b.add("produced", "item")
}

func (b board) finish(ctx context.Context, _ holdfast.Void) (holdfast.Void, error) {
	if !b.has("fixed") {
		return holdfast.None, errBroken
	}
	return b.waitFor(ctx, "release")
}

// locate returns the name of its worker.
func (b board) locate(ctx context.Context, _ holdfast.Void) (string, error) {
	name := holdfast.AttemptFrom(ctx).Worker
	return name, b.add("located", name)
}

func (b board) path(name string) string { return filepath.Join(string(b), name) }

func (b board) has(flag string) bool {
	_, err := os.Stat(b.path(flag))
	return err == nil
}

func (b board) add(list, line string) error {
	file, err := os.OpenFile(b.path(list), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}

// randomText returns a text that hardly compresses.
func randomText(length int) string {
	raw := make([]byte, length)
	rand.Read(raw)
	return base64.RawURLEncoding.EncodeToString(raw)[:length]
}
