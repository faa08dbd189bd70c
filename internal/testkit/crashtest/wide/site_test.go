//go:build integration

package wide

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// siteTimeMax bounds the requests and waits of a test. It is far more than a busy machine needs.
const siteTimeMax = 10 * time.Minute

// release is the program with one version of Holdfast.
type release struct{ name, program string }

var thisTree = release{name: "tree", program: os.Args[0]}

type mode string

const (
	single   mode = "single"
	replicas mode = "replicas"
	cluster  mode = "cluster"
)

// process is a server or a worker, through all its lives.
type process struct {
	*child.Server
	address   string
	data      string // its directory, if it has one
	arguments []string
	log       child.Log
}

// site has the processes of a test.
type site struct {
	board
	tb      testing.TB
	servers []*process
	client  *holdfast.ClientContext
}

// newSite returns a site whose servers have not started.
func newSite(tb testing.TB, m mode, flags ...string) *site {
	s := &site{tb: tb, board: board(tb.TempDir())}
	add := func(data string, own ...string) {
		p := &process{address: livetest.FreeAddress(tb), data: data}
		if data != "" {
			own = append(own, "--data", data)
		}
		p.arguments = slices.Concat([]string{"serve", "--listen", p.address}, own, flags)
		s.servers = append(s.servers, p)
	}

	switch m {
	case single:
		add(tb.TempDir())
	case replicas:
		// With the default heartbeat, which benchmarks keep, a busy machine holds one election after another.
		if _, isTest := tb.(*testing.T); isTest {
			flags = append([]string{"--heartbeat", "500ms"}, flags...)
		}
		peers := []string{livetest.FreeAddress(tb), livetest.FreeAddress(tb), livetest.FreeAddress(tb)}
		for _, peer := range peers {
			add(tb.TempDir(), "--replicas", strings.Join(peers, ","), "--advertise", peer)
		}
	case cluster:
		url := database.ForTest(tb).URL()
		for range 2 {
			add("", "--cluster", url, "--groups", "2", "--advertise", livetest.FreeAddress(tb))
		}
	}

	ctx, cancel := context.WithTimeout(tb.Context(), siteTimeMax)
	tb.Cleanup(cancel)
	s.client = holdfast.Dial("http://" + s.servers[0].address).With(ctx)
	return s
}

func (s *site) must(err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatal(err)
	}
}

// launch starts the next life of a process, and does not wait for it.
func (s *site) launch(p *process, r release) {
	life, err := child.Start(child.Config{
		Command:     append([]string{r.program}, p.arguments...),
		Environment: []string{boardVariable + "=" + string(s.board)},
		Log:         &p.log,
	})
	s.must(err)
	p.Server = life

	s.tb.Cleanup(func() {
		if life.Running() {
			life.Kill()
		}
		if s.tb.Failed() && p.Server == life {
			s.tb.Logf("the log of %v:\n%s", p.arguments, strings.Join(p.log.Last(20), "\n"))
		}
	})
}

// start starts the servers that do not run, and waits until all are ready.
func (s *site) start(r release) {
	for _, p := range s.servers {
		if p.Server == nil || !p.Running() {
			s.launch(p, r)
		}
	}
	for _, p := range s.servers {
		livetest.Eventually(s.tb, "the server is ready", func() bool {
			if !p.Running() {
				s.tb.Fatalf("the server has ended: %v", p.Err())
			}
			_, err := p.get("/readyz")
			return err == nil
		})
	}
}

func (s *site) kill() {
	for _, p := range s.servers {
		if p.Running() {
			p.Kill()
		}
	}
}

func (s *site) addresses() string {
	var all []string
	for _, p := range s.servers {
		all = append(all, p.address)
	}
	return strings.Join(all, ",")
}

// addWorker starts a worker, and waits until the pool has it.
func (s *site) addWorker() *process {
	before := len(s.workerNames())
	p := &process{arguments: []string{"work", "--pool", pool, "--server", s.addresses()}}
	s.launch(p, thisTree)
	livetest.Eventually(s.tb, "the worker has joined", func() bool { return len(s.workerNames()) > before })
	return p
}

func (s *site) workerNames() (names []string) {
	var status answer.Pools
	livetest.Eventually(s.tb, "the pools are listed", func() bool { return s.read("/v1/pools", &status) })
	for _, worker := range status.Pools[0].Workers {
		names = append(names, worker.Name)
	}
	return names
}

// soundReplicas waits for a leader and three sound voters.
func (s *site) soundReplicas() (status answer.Replicas) {
	livetest.Eventually(s.tb, "the replicas are sound", func() bool {
		status = answer.Replicas{}
		return s.read("/v1/replicas", &status) && status.Leader != 0 && status.Problem == "" &&
			!slices.ContainsFunc(status.Members, func(m answer.Replica) bool { return m.Problem != "" || m.Role != "voter" })
	})
	return status
}

// read reports whether the first server has answered with JSON.
func (s *site) read(path string, into any) bool {
	body, err := s.servers[0].get(path)
	return err == nil && json.Unmarshal(body, into) == nil
}

func (s *site) set(flag string) { s.must(s.add(flag, "set")) }

func (s *site) lines(list string) []string {
	text, err := os.ReadFile(s.path(list))
	if !errors.Is(err, os.ErrNotExist) {
		s.must(err)
	}
	return strings.Fields(string(text))
}

func (s *site) awaitLines(list string, count int) {
	s.tb.Helper()
	for !livetest.Wait(func() bool { return len(s.lines(list)) >= count }) {
		if s.client.Err() != nil {
			s.tb.Fatalf("%s has %d lines, want %d", list, len(s.lines(list)), count)
		}
	}
}

// command runs the command holdfast.
func command(tb testing.TB, arguments ...string) {
	tb.Helper()
	var output livetest.Buffer
	p := cli.Process{Arguments: arguments, Getenv: func(string) string { return "" }, Stdin: strings.NewReader(""), Stdout: &output, Stderr: &output}
	if code := cli.Run(tb.Context(), p); code != 0 {
		tb.Fatalf("%v: exit code %d\n%s", arguments, code, &output)
	}
}

var probe = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

func (p *process) get(path string) ([]byte, error) {
	response, err := probe.Get("http://" + p.address + path)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

func (s *site) metric(name string) float64 {
	text, err := s.servers[0].get("/metrics")
	s.must(err)
	return s.numberAfter(name+" ", text)
}

// numberAfter returns the number on the line with a prefix.
func (s *site) numberAfter(prefix string, text []byte) float64 {
	_, rest, found := strings.Cut(string(text), "\n"+prefix)
	if !found {
		s.tb.Fatalf("no line begins with %q", prefix)
	}
	number, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	s.must(err)
	return number
}
