//go:build integration

package baddays_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/s3"
	"github.com/holdfast-io/holdfast/server"
)

const (
	urlVariable     = "HOLDFAST_TEST_CLUSTER" // makes the process a node
	nameVariable    = "HOLDFAST_TEST_APP"
	versionVariable = "HOLDFAST_TEST_VERSION"
	deadly          = 7 // exit code of a process that an input has ended
	patience        = 3 * time.Minute
)

func TestMain(m *testing.M) {
	if file := os.Getenv(witnessVariable); file != "" {
		server.Main(limitedApp(file))
	}
	if os.Getenv(powerVariable) != "" {
		server.Main(powerApp(), s3.Files())
	}
	if os.Getenv(filesVariable) != "" {
		serveWithFewFiles()
	}
	url := os.Getenv(urlVariable)
	if url == "" {
		os.Exit(m.Run())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience) // in case the test is killed
	defer cancel()
	line := server.CommandLine{LogFormat: "json", Config: server.Config{Cluster: url, Listen: "127.0.0.1:0", Partitions: 4, Groups: 4}}
	if err := line.Serve(ctx, app(), os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

type (
	tally  struct{ N int }
	update = holdfast.UpdateContext[tally]
)

var (
	tallies = holdfast.NewEntity[tally]("tally")
	add     = holdfast.NewUpdate[int, int](tallies, "add")    // a negative number ends the process
	start   = holdfast.NewUpdate[bool, int](tallies, "start") // starts work
	work    = holdfast.NewActivity[bool, int]("work")         // true ends the process; false never returns
)

func app() *holdfast.App {
	version := cmp.Or(os.Getenv(versionVariable), "1")
	parts := []holdfast.Part{
		holdfast.Version(version),
		add.Handle(func(ctx *update, n int) (int, error) {
			if n < 0 {
				os.Exit(deadly)
			}
			ctx.State.N += n
			return ctx.State.N, nil
		}),
		start.Handle(func(ctx *update, exits bool) (int, error) {
			work.Send(ctx, exits)
			return 0, nil
		}),
		work.Handle(func(ctx context.Context, exits bool) (int, error) {
			if exits {
				os.Exit(deadly)
			}
			<-ctx.Done()
			return 0, ctx.Err()
		}),
	}
	if version != "1" {
		double := holdfast.NewUpdate[holdfast.Void, int](tallies, "double")
		parts = append(parts, double.Handle(func(ctx *update, _ holdfast.Void) (int, error) {
			ctx.State.N *= 2
			return ctx.State.N, nil
		}))
	}
	return holdfast.NewApp(cmp.Or(os.Getenv(nameVariable), "baddays"), parts...)
}

func newDatabase(t *testing.T) *database.Server {
	t.Helper()
	s := database.ForTest(t)
	return s
}

// node is a process of a cluster.
type node struct {
	*child.Server
	t   *testing.T
	log *child.Log
}

// startNode starts a process and waits until it serves or has ended.
func startNode(t *testing.T, url string, environment ...string) *node {
	t.Helper()
	n := &node{t: t, log: new(child.Log)}
	var err error
	n.Server, err = child.Start(child.Config{Command: launcher.Self(), Environment: append(environment, urlVariable+"="+url), Log: n.log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if n.Kill(); t.Failed() {
			t.Logf("log of a node:\n%s", n.log)
		}
	})
	if err := n.Wait(t.Context()); err != nil {
		t.Log(err)
	}
	return n
}

// ask returns the status and the body of a response, or the error. A relative path is below /v1/.
func (n *node) ask(limit time.Duration, method, path, body string) string {
	if !strings.HasPrefix(path, "/") {
		path = "/v1/" + path
	}
	request, err := http.NewRequest(method, "http://"+n.Address()+path, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	response, err := (&http.Client{Timeout: limit}).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("status %d %s", response.StatusCode, text)
}

// expect makes a request once.
func (n *node) expect(method, path, body, want string) {
	n.t.Helper()
	if got := n.ask(patience, method, path, body); !strings.Contains(got, want) {
		n.t.Fatalf("%s %s %s: got %q, want %q", method, path, body, got, want)
	}
}

// await repeats a request until its response has a text.
func (n *node) await(method, path, body, want string) {
	n.t.Helper()
	awaitText(n.t, want, func() string { return n.ask(2*time.Second, method, path, body) })
}

func awaitText(t *testing.T, want string, look func() string) (got string) {
	t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if got = look(); strings.Contains(got, want) {
			return got
		}
	}
	t.Fatalf("timeout: got %q, want %q", got, want)
	return got
}
