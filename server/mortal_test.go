package server

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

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

// mortal is a server in another process.
type mortal struct {
	runningServer
	*child.Server
	log *child.Log
	dir string
}

// startMortal starts a process and waits until it serves or has ended.
func startMortal(t *testing.T, dir string) *mortal {
	t.Helper()
	m := &mortal{log: new(child.Log), dir: dir}
	process, err := child.Start(child.Config{Command: launcher.Self(), Environment: []string{childVariable + "=" + dir}, Log: m.log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	if err := process.Wait(t.Context()); err != nil && process.Code() != deadly {
		t.Fatalf("%v\n%s", err, m.log)
	}
	address := process.Address()
	m.Server, m.runningServer.Server, m.t = process, &Server{}, t
	m.address.Store(&address)
	return m
}

// TestInputThatCrashesTheProcessBecomesADeadLetter restarts the process after each crash, and
// checks that later messages are processed.
func TestInputThatCrashesTheProcessBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/mortal/a/die/send?delay=100ms", "2", 202, "")
	m.expect("POST", "/v1/entities/mortal/a/die/send?delay=150ms", "1", 202, "")
	deaths := 0
	for ; deaths < 10 && m.dies(); deaths++ {
		m = startMortal(t, dir)
	}
	if deaths != 5 {
		t.Errorf("the input has ended %d processes, want 5", deaths)
	}
	_, letters := m.ask("GET", "/v1/dead-letters", "")
	if !strings.Contains(letters, "was given up after 5 attempts: the process ended") {
		t.Errorf("dead letters: %s", letters)
	}
	livetest.Eventually(t, "the next message is processed", func() bool {
		_, state := m.ask("GET", "/v1/entities/mortal/a", "")
		return strings.Contains(state, `"state":{"N":1}`)
	})
}

func TestInitialiserRunsAgainAfterACrash(t *testing.T) {
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/heir/a/inherit/send?delay=100ms", "1", 202, "")
	if !m.dies() {
		t.Fatal("the process did not end")
	}
	m = startMortal(t, dir)
	livetest.Eventually(t, "the delayed message is processed", func() bool { // its order with other messages is undefined
		_, state := m.ask("GET", "/v1/entities/heir/a", "")
		return strings.Contains(state, `"Worth":41`)
	})
	m.expect("POST", "/v1/entities/heir/a/inherit", "1", 200, "42")
	_, state := m.ask("GET", "/v1/entities/heir/a", "")
	if !strings.Contains(state, `"Worth":42`) || strings.Contains(state, `"ID":""`) {
		t.Errorf("the state is %s", state)
	}
}

func TestActivityThatCrashesTheProcessBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/mortal/a/doom", "", 200, "")
	deaths := 0
	for ; deaths < 10 && m.dies(); deaths++ {
		m = startMortal(t, dir)
	}
	if deaths != 5 {
		t.Errorf("the activity has ended %d processes, want 5", deaths)
	}
	_, letters := m.ask("GET", "/v1/dead-letters", "")
	if !strings.Contains(letters, "quarantined: activity jump was given up: the process ended in each of 5 attempts") {
		t.Errorf("dead letters: %s", letters)
	}
}

// dies lets handlers end the process. It waits until one has, or there is a dead letter.
func (m *mortal) dies() bool {
	m.t.Helper()
	if err := os.WriteFile(m.dir+mayExit, nil, 0o600); err != nil {
		m.t.Fatal(err)
	}
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
		select {
		case <-m.Exited():
			if m.Code() != deadly {
				m.t.Fatalf("the process ended with %v: %s", m.Err(), m.log)
			}
			return true
		case <-time.After(20 * time.Millisecond):
		}
		_, letters, err := send(m.t.Context(), "GET", "http://"+m.Address()+"/v1/dead-letters", "")
		if err == nil && strings.Contains(letters, `"id"`) {
			return false
		}
	}
	m.t.Fatal("timeout: want the end of the process or a dead letter")
	return false
}
