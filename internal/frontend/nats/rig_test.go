package nats

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var _ = fulltest.Waiting()

// process is a real nats-server on loopback.
type process struct {
	t                     testing.TB
	program               string
	dir, address, options string
	stop                  func()
}

// The variables name programs: a current server, and the one for the tests that pass with any.
const currentVariable, serverVariable = "HOLDFAST_NATS_CURRENT", "HOLDFAST_NATS_SERVER"

// anyServer returns the system's program, which in CI is the oldest that the guide names, unless serverVariable is set.
func anyServer(t testing.TB) string {
	fulltest.Slow(t, "needs nats-server")
	if program := os.Getenv(serverVariable); program != "" {
		return program
	}
	for _, name := range []string{"nats-server", "/usr/sbin/nats-server"} {
		if program, err := exec.LookPath(name); err == nil {
			return program
		}
	}
	t.Skip("nats-server is not installed")
	return ""
}

func currentServer(t testing.TB) string {
	fulltest.Slow(t, "needs nats-server")
	program := os.Getenv(currentVariable)
	if program == "" {
		t.Skipf("it needs a current nats-server: set %s to its path, as .ci/run does", currentVariable)
	}
	return program
}

// startProcess starts a server with more lines of configuration. Those behind "jetstream:" go into that block.
func startProcess(t testing.TB, options string) *process {
	return startProgram(t, anyServer(t), options)
}

func startProgram(t testing.TB, program, options string) *process {
	p := &process{t: t, program: program, dir: t.TempDir(), address: livetest.FreeAddress(t), options: options}
	p.start()
	return p
}

// start uses the address and the data of the last start. The shell ends the server when its input
// closes, so also after a crash of the test.
func (p *process) start() {
	file := filepath.Join(p.dir, "nats.conf")
	options, ofStreams, _ := strings.Cut(p.options, "jetstream:")
	check(p.t, os.WriteFile(file, fmt.Appendf(nil, "listen: %q\njetstream { store_dir: %q\n%s }\n%s", p.address, p.dir, ofStreams, options), 0o600))
	command := exec.Command("sh", "-c", `"$0" -c "$1" & exec 2>&-; read line; kill $!; wait`, p.program, file)
	input, err := command.StdinPipe()
	check(p.t, err)
	output, err := command.StderrPipe()
	check(p.t, err)
	check(p.t, command.Start())
	var reading sync.WaitGroup
	p.stop = sync.OnceFunc(func() { input.Close(); reading.Wait(); command.Wait() })
	p.t.Cleanup(p.stop)
	log, lines := "", bufio.NewScanner(output)
	for !strings.Contains(log, "Server is ready") {
		if !lines.Scan() {
			p.t.Fatalf("nats-server has ended:\n%s", log)
		}
		log += lines.Text() + "\n"
	}
	reading.Go(func() {
		for lines.Scan() {
			continue
		}
	})
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open returns the driver's broker.
func (p *process) open(c broker.Config) broker.Conn {
	c.Addresses, c.CheckEvery = append(c.Addresses, p.address), 20*time.Millisecond
	conn, err := Open(c)
	check(p.t, err)
	p.t.Cleanup(conn.Close)
	return conn
}

// other returns an independent client.
func (p *process) other(options ...client.Option) jetstream.JetStream {
	conn, err := client.Connect(p.address, append(options, client.NoReconnect(), client.Timeout(time.Minute))...)
	check(p.t, err)
	p.t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	check(p.t, err)
	return js
}

// trial is a stream "s" with the subjects "s.*", on a server of its own.
type trial struct {
	*process
	ctx    context.Context
	conn   broker.Conn
	js     jetstream.JetStream
	stream jetstream.Stream
}

func newTrial(t *testing.T, c jetstream.StreamConfig, options string) *trial {
	return trialOn(t, anyServer(t), c, options)
}

// newCurrentTrial is newTrial for a feature that the oldest server lacks.
func newCurrentTrial(t *testing.T, c jetstream.StreamConfig) *trial {
	return trialOn(t, currentServer(t), c, "")
}

func trialOn(t *testing.T, program string, c jetstream.StreamConfig, options string) *trial {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	x := &trial{process: startProgram(t, program, options), ctx: ctx}
	x.conn, x.js = x.open(broker.Config{}), x.other()
	c.Name, c.Subjects = "s", []string{"s.*"}
	var err error
	x.stream, err = x.js.CreateStream(ctx, c)
	check(t, err)
	return x
}

// add publishes a value some times.
func (x *trial) add(count int, value string) {
	for range count - 1 {
		check(x.t, x.js.Conn().Publish("s.a", []byte(value)))
	}
	_, err := x.js.Publish(x.ctx, "s.a", []byte(value))
	check(x.t, err)
}

func (x *trial) bounds(since time.Time) broker.Bounds {
	b, err := x.conn.Bounds(x.ctx, "s", since)
	check(x.t, err)
	return b
}

func (x *trial) reader(next ...uint64) broker.Reader {
	r, err := x.conn.OpenReader(x.ctx, "source", "s", broker.Position{ID: x.bounds(time.Time{}).ID, Next: next})
	check(x.t, err)
	x.t.Cleanup(r.Close)
	return r
}

// readTo reads up to a position, or to an error.
func (x *trial) readTo(r broker.Reader, next uint64) (all []broker.Record, _ error) {
	for {
		b, err := r.Read(x.ctx, 1000, 256<<10)
		if all = append(all, b.Records...); err != nil || b.Next[0] >= next {
			return all, err
		}
	}
}

// write writes records with a new writer, as a sink does after an error.
func (x *trial) write(records ...broker.Record) error {
	w, _, err := x.conn.OpenWriter(x.ctx, "sink", "s.a", false)
	if err != nil {
		return err
	}
	defer w.Close()
	return w.Write(x.ctx, records, broker.Mark{})
}

func (x *trial) wantOffsets(r broker.Reader, next uint64, want string) {
	x.t.Helper()
	records, err := x.readTo(r, next)
	var got []uint64
	for _, r := range records {
		got = append(got, r.Offset)
	}
	if err != nil || fmt.Sprint(got) != want {
		x.t.Fatalf("got the offsets %v and %v, want %s", got, err, want)
	}
}

func wantError(t testing.TB, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v, want %q and no secret", err, want)
	}
}
