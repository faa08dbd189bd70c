package server

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
)

// This file has the fixtures that the plain tests share with those behind the tag integration.

// brittleHost is a host whose disk can be full or broken.
type brittleHost struct {
	host.Host
	full, broken atomic.Bool
}

func (h *brittleHost) Log() host.Log { return brittleLog{h.Host.Log(), h} }

func (h *brittleHost) Files() host.Files { return host.FilesOf(h.Host) }

type brittleLog struct {
	host.Log
	disk *brittleHost
}

func (l brittleLog) Room() error {
	if l.disk.full.Load() {
		return fmt.Errorf("%w: 0 bytes are free", host.ErrFull)
	}
	return l.Log.Room()
}

func (l brittleLog) Append(f *host.Frame) error {
	if l.disk.broken.Load() {
		return fmt.Errorf("%w: input/output error", host.ErrPoisoned)
	}
	return l.Log.Append(f)
}

var _ host.Log = brittleLog{}

// passage is the data of a gate.
type passage struct{ Passed []string }

var (
	gates  = holdfast.NewMachine[passage]("gate")
	closed = gates.State("closed")
	opened = gates.State("opened")
	pass   = holdfast.NewMessage[string](gates, "pass")
	open   = holdfast.NewMessage[holdfast.Void](gates, "open")
	ring   = holdfast.NewMessage[holdfast.Void](gates, "ring")
	end    = holdfast.NewMessage[holdfast.Void](gates, "end")
)

// gateParts returns a machine that defers messages until it is open.
func gateParts() holdfast.Part {
	return gates.Handle(
		closed.When(pass.Defer(), open.Do(func(m *holdfast.MachineContext[passage], _ holdfast.Void) error {
			m.Goto(opened)
			return nil
		})),
		opened.When(
			pass.Do(func(m *holdfast.MachineContext[passage], name string) error {
				m.Data.Passed = append(m.Data.Passed, name)
				return nil
			}),
			ring.Ignore(),
			end.Do(func(m *holdfast.MachineContext[passage], _ holdfast.Void) error {
				m.Halt()
				return nil
			})))
}

// deadly is the exit code of a process that a handler has ended.
const deadly = 7

var (
	mortals = holdfast.NewEntity[tally]("mortal")
	die     = holdfast.NewUpdate[int64, int64](mortals, "die")

	heirs   = holdfast.NewEntity[heir]("heir")
	inherit = holdfast.NewUpdate[int64, int64](heirs, "inherit")
	fall    = holdfast.NewActivity[string, int64]("fall")

	doom = holdfast.NewUpdate[holdfast.Void, holdfast.Void](mortals, "doom")
	jump = holdfast.NewActivity[holdfast.Void, holdfast.Void]("jump")
)

// heir is an entity whose initialiser ends the process at its first run.
type heir struct {
	ID    string
	Worth int64
}

func create(ctx *holdfast.InitContext) (h heir, err error) {
	h.ID = ctx.NewID()
	h.Worth, err = fall.Call(ctx, os.Getenv(childVariable)+".fallen")
	return h, err
}

// fallOnce is an activity that ends the process unless a file exists.
func fallOnce(_ context.Context, mark string) (int64, error) {
	if _, err := os.Stat(mark); err == nil {
		return 40, nil
	}
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		return 0, err
	}
	exitWhenAllowed()
	return 0, nil
}

// exitWhenAllowed ends the process after the test has called [mortal.dies]. Until then the
// test needs the process for its requests.
func exitWhenAllowed() {
	for ; ; time.Sleep(time.Millisecond) {
		if _, err := os.Stat(os.Getenv(childVariable) + mayExit); err == nil {
			os.Exit(deadly)
		}
	}
}

// mayExit is the suffix of the file, beside the data directory, that allows an exit.
const mayExit = ".may-exit"

// mortalApp has a handler that ends the process for inputs above one.
func mortalApp() *holdfast.App {
	return holdfast.NewApp("mortal", tallyApp(), gateParts(), die.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
		if n > 1 {
			exitWhenAllowed()
		}
		ctx.State.N += n
		return ctx.State.N, nil
	}), doom.Handle(func(ctx *holdfast.UpdateContext[tally], _ holdfast.Void) (holdfast.Void, error) {
		jump.Send(ctx, holdfast.None, holdfast.After(100*time.Millisecond))
		return holdfast.None, nil
	}), jump.Handle(func(context.Context, holdfast.Void) (holdfast.Void, error) {
		exitWhenAllowed()
		return holdfast.None, nil
	}), fall.Handle(fallOnce), heirs.Options(holdfast.EntityOptions[heir]{OnCreate: create}),
		inherit.Handle(func(ctx *holdfast.UpdateContext[heir], n int64) (int64, error) {
			ctx.State.Worth += n
			return ctx.State.Worth, nil
		}))
}

var (
	voyages  = holdfast.NewWorkflow[string, string]("voyage")
	landfall = holdfast.NewSignal[string](voyages, "land")
	harbour  = holdfast.NewProgress[string](voyages)
	cruises  = holdfast.NewWorkflow[string, string]("cruise")
	_        = holdfast.NewQuery[string, string](cruises, "progress")
)

func (r *runningServer) mustEnd() {
	r.t.Helper()
	if err := r.end(); err != nil {
		r.t.Fatalf("Run: %v", err)
	}
}

var (
	debts        = holdfast.NewWorkflow[holdfast.Void, int64]("debt")
	debtPaid     = holdfast.NewSignal[sale](debts, "paid")
	awaitPayment = debts.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int64, error) {
		s, err := debtPaid.Receive(ctx).Await(ctx)
		return s.Cents, err
	})
)

var (
	scoreView = holdfast.NewView[int64, int]("scores") // the value is the version of the index
	nameView  = holdfast.NewView[string, holdfast.Void]("names")
)

// scoreParts has two indexes. The one of scores calls visit, which may be nil.
func scoreParts(version int, visit func(key string)) holdfast.Parts {
	return holdfast.Parts{
		holdfast.Index(tallies, scoreView, version, func(key string, s tally, rows *holdfast.Rows[int64, int]) {
			if visit != nil {
				visit(key)
			}
			group, _, _ := strings.Cut(key, ":")
			rows.Add(group, s.N, version)
		}),
		holdfast.Index(tallies, nameView, 1, func(key string, _ tally, rows *holdfast.Rows[string, holdfast.Void]) {
			rows.Add("all", key, holdfast.None)
		}),
	}
}

func scoreApp(version int, visit func(string)) *holdfast.App {
	return holdfast.NewApp("tally", tallyApp(), scoreParts(version, visit))
}

// rebuildVariable makes a child process rebuild the view scores, slowly from the key slowFrom on.
const (
	rebuildVariable = "HOLDFAST_TEST_REBUILD"
	slowFrom        = "g:100"
)

func childApp() *holdfast.App {
	if os.Getenv(rebuildVariable) == "" {
		return mortalApp()
	}
	return scoreApp(2, func(key string) {
		if key >= slowFrom {
			time.Sleep(10 * time.Millisecond)
		}
	})
}

type bench struct{ Seats int }

var (
	benches   = holdfast.NewEntity[bench]("bench")
	setSeats  = holdfast.NewUpdate[int, holdfast.Void](benches, "set")
	seatsView = holdfast.NewView[int, int]("seats")
)

// benchApp has a row for each seat. Its value is the version plus the number of seats. Version 0 has no view.
func benchApp(version int) *holdfast.App {
	parts := []holdfast.Part{setSeats.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[bench], seats int) error {
		if ctx.State.Seats = seats; seats == 0 {
			ctx.Delete()
		}
		return nil
	}))}
	if version > 0 {
		parts = append(parts, holdfast.Index(benches, seatsView, version, func(key string, b bench, rows *holdfast.Rows[int, int]) {
			for n := range b.Seats {
				rows.Add(key, n, version+b.Seats)
			}
		}))
	}
	return holdfast.NewApp("park", parts...)
}

// sinkDatabaseVariable is the environment variable with the database of a child process that serves benchApp.
const sinkDatabaseVariable = "HOLDFAST_TEST_SINK_DATABASE"

func serveBenches(dir, url string) (code int) {
	line := CommandLine{LogFormat: "json", Config: Config{DataDir: dir, Listen: "127.0.0.1:0", Partitions: 2, Brokers: []string{"db=" + url}}}
	return exitCode(os.Stderr, "park", line.Serve(context.Background(), benchApp(1), os.Stderr))
}

// sleeperVariable is the environment variable with the server of a child process that calls sleepAsChild.
const sleeperVariable = "HOLDFAST_TEST_SLEEPER"

var verses = holdfast.NewStream[string]("verses")

// failsFast shows an attempt that counts as failed, and lets an interrupted one run again.
var failsFast = holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrUnavailable, holdfast.ErrCancelled}}

// recitals returns an application whose activity fails fast, and streams the name of its process. It calls
// wait before Open, and done with the error of Close.
func recitals(process string, wait func(context.Context), done func(context.Context, error)) *holdfast.App {
	return holdfast.NewApp("recitals", verses.Options(holdfast.FeedOptions{}),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, key string) (string, error) { return printPage.Call(ctx, key) }),
		printPage.Handle(func(ctx context.Context, key string) (string, error) {
			wait(ctx)
			out := verses.Open(ctx, key)
			_ = out.Write(process) // Close returns each error
			err := out.Close()
			done(ctx, err)
			return process, err
		}, holdfast.Pool("printers"), failsFast))
}

// sleepAsChild is the command work with an activity that opens its stream after a line of input.
func sleepAsChild(server string) (code int) {
	wait := func(context.Context) {
		fmt.Println("sleeping")
		_, _ = fmt.Scanln()
	}
	app := recitals("sleeper", wait, func(ctx context.Context, err error) { fmt.Println("closed:", err, "context:", ctx.Err()) })
	return run(context.Background(), app, []string{"recitals", "work", "--pool", "printers", "--server", server}, os.Stdout, os.Stderr)
}

// workerVariable is the environment variable with the server of a child process that is a worker.
const workerVariable = "HOLDFAST_TEST_WORKER"

// uploads returns an application whose activity calls a function, and returns the name of its process.
func uploads(process string, upload func(context.Context) error) *holdfast.App {
	line := holdfast.NewQueue("line")
	return holdfast.NewApp("uploads", line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), printPage.InQueue(line, nil),
		printPage.Handle(func(ctx context.Context, _ string) (string, error) {
			return fmt.Sprint(process, ", attempt ", holdfast.AttemptFrom(ctx).Number), upload(ctx)
		}, holdfast.Pool("printers"), failsFast),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }),
		add.Handle(func(*holdfast.UpdateContext[tally], int64) (int64, error) { return 0, nil }),
		get.Handle(holdfast.NoInput(func(*holdfast.ReadContext[tally]) (int64, error) { return 0, nil })))
}

// workAsChild is the command work with a function that never returns.
func workAsChild(server string) (code int) {
	app := uploads("child", func(context.Context) error { fmt.Println("uploading"); select {} })
	return run(context.Background(), app, []string{"uploads", "work", "--pool", "printers", "--server", server, "--shutdown-timeout", "1ms"}, os.Stdout, os.Stderr)
}
