//go:build integration

package baddays_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a lack of open files ends no server, and loses no write. Method: a process with a low limit.

const (
	filesVariable = "HOLDFAST_TEST_FILES" // makes the process a server with filesMax
	filesMax      = 40
)

// serveWithFewFiles has a read that opens all files that are left, or closes them.
func serveWithFewFiles() {
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: filesMax, Max: filesMax}); err != nil {
		panic(err)
	}
	hoard := make(chan *os.File, filesMax)
	texts := holdfast.NewEntity[string]("text")
	server.Main(holdfast.NewApp("files",
		holdfast.NewUpdate[string, int](texts, "set").Handle(func(ctx *holdfast.UpdateContext[string], text string) (int, error) {
			ctx.State = text
			return len(text), nil
		}),
		holdfast.NewRead[bool, int](texts, "hoard").Handle(func(_ *holdfast.ReadContext[string], more bool) (int, error) {
			for !more && len(hoard) > 0 {
				_ = (<-hoard).Close()
			}
			for more {
				file, err := os.Open(os.DevNull)
				if more = err == nil; more {
					hoard <- file
				}
			}
			return len(hoard), nil
		})))
}

// startCommand starts a server that ends with the test, and does not wait for it.
func startCommand(t *testing.T, command []string, environment ...string) *node {
	t.Helper()
	n := &node{t: t, log: new(child.Log)}
	var err error
	command = slices.Concat(command, []string{"--listen", "127.0.0.1:0", "--log-format", "json"})
	if n.Server, err = child.Start(child.Config{Command: command, Environment: environment, Log: n.log}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if n.Kill(); t.Failed() {
			t.Logf("log of %v:\n%s", command, strings.Join(n.log.Last(30), "\n"))
		}
	})
	return n
}

func (n *node) serving() *node {
	n.t.Helper()
	if err := n.Wait(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
	return n
}

func startWithFewFiles(t *testing.T, dir string) *node {
	t.Helper()
	fulltest.Slow(t, "starts processes")
	return startCommand(t, launcher.Self("serve", "--memory", "32MiB", "--data", dir), filesVariable+"=1").serving()
}

// connect opens one connection, and returns a function that calls a handler of a text on it.
func (n *node) connect() func(path, body string) string {
	n.t.Helper()
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}, Timeout: patience}
	n.t.Cleanup(client.CloseIdleConnections)
	call := func(path, body string) string {
		response, err := client.Post("http://"+n.Address()+"/v1/entities/text/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return fmt.Sprintf("status %d %s", response.StatusCode, text)
	}
	awaitText(n.t, "status 200", func() string { return call("first/set", `"first"`) })
	return call
}

// largeText nearly fills the first segment of the log.
func largeText() string { return `"` + strings.Repeat("x", 1_000_000) + `"` }

func TestIdleConnectionsLeaveFilesToTheStorage(t *testing.T) {
	n := startWithFewFiles(t, t.TempDir())
	call := n.connect()
	var idle []net.Conn
	for range 60 {
		conn, err := net.Dial("tcp", n.Address())
		if err != nil {
			t.Fatal(err)
		}
		idle = append(idle, conn)
	}
	awaitText(t, `(ulimit -n, or LimitNOFILE of systemd)","limit":40`, n.log.String)
	for key := range 20 { // two segments and a publication
		if got := call(fmt.Sprint(key, "/set"), largeText()); got != "status 200 1000000\n" {
			t.Fatalf("write %d: got %s", key, got)
		}
	}
	for _, conn := range idle {
		_ = conn.Close()
	}
	n.await("GET", "/readyz", "", "status 200")
}

func TestWritesAreRefusedWhileTheApplicationHasAllFiles(t *testing.T) {
	dir := t.TempDir()
	n := startWithFewFiles(t, dir)
	call := n.connect()
	var writes sync.WaitGroup
	var accepted, refusals livetest.Buffer
	key := 0
	awaitText(t, "too many open files, the process may have 40", func() string {
		call("first/hoard", "true") // the storage may have closed a file
		key++
		name := strconv.Itoa(key)
		writes.Go(func() {
			switch got := call(name+"/set", largeText()); {
			case strings.HasPrefix(got, "status 200"):
				fmt.Fprintln(&accepted, name)
			case strings.HasPrefix(got, "status 429"):
				fmt.Fprintln(&refusals, got)
			default:
				t.Errorf("write %s: got %s, want 200 or 429", name, got)
			}
		})
		return refusals.String()
	})
	call("first/hoard", "false")
	writes.Wait()
	n.await("POST", "entities/text/last/set", largeText(), "status 200")
	n.Kill()
	n = startWithFewFiles(t, dir)
	for name := range strings.FieldsSeq(accepted.String() + "last") {
		n.expect("GET", "entities/text/"+name, "", "xxxx")
	}
}
