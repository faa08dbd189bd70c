package pipetest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has a server, and the pipes through it.

const (
	partitions = 4
	batch      = 10 // records of one call of produce
)

// node is a server with its own proxy.
type node struct {
	t       *testing.T
	broker  *Broker
	proxy   *faulttest.Proxy
	address string
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (b *Broker) startNode(t *testing.T, c server.Config) *node {
	n := &node{t: t, broker: b, proxy: b.Proxy(t), address: livetest.FreeAddress(t)}
	c.WithoutApp = true
	c.Listen = n.address
	c.Partitions = partitions
	c.Logger = slog.New(slog.DiscardHandler)
	c.Brokers = []string{"main=" + b.Scheme + "://" + n.proxy.Address()}
	c.Drivers = map[string]broker.Driver{b.Scheme: b.Driver}
	s, err := server.New(c)
	n.must(err)
	livetest.Serve(t, s)
	return n
}

// ask returns the body of an answer, and whether its status is a success.
func (n *node) ask(method, path, body string) ([]byte, bool) {
	request, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.address+path, strings.NewReader(body))
	n.must(err)
	response, err := http.DefaultClient.Do(request)
	n.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	n.must(err)
	return text, response.StatusCode/100 == 2
}

// do repeats a request until it succeeds. The request is a method, a path below /v1/, and maybe a body.
func (n *node) do(request string) (answer []byte) {
	n.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	if !livetest.Wait(func() (ok bool) {
		answer, ok = n.ask(parts[0], "/v1/"+parts[1], parts[2])
		return ok
	}) {
		n.t.Fatalf("%s: got %s", request, answer)
	}
	return answer
}

// status describes a source or a sink.
type status struct {
	Taken, Open, Lag, Next int
	Problem                string
}

func (n *node) show(path string) (s status) {
	n.must(json.Unmarshal(n.do("GET "+path), &s))
	return s
}

func (n *node) wantReady() {
	livetest.Eventually(n.t, "the node is ready", func() bool {
		_, ok := n.ask(http.MethodGet, "/readyz", "")
		return ok
	})
}

// pipe is a source and a sink with one name. They copy the broker's topic NAME-in to NAME-out.
type pipe struct {
	node     *node
	name     string
	produced int
}

var pipes atomic.Int32

// newPipe only creates the topics.
func (n *node) newPipe() *pipe {
	p := &pipe{node: n, name: fmt.Sprintf("pipe%04d", pipes.Add(1))}
	n.broker.Create(n.t, p.name+"-in")
	n.broker.Create(n.t, p.name+"-out")
	return p
}

// startPipe returns a pipe through which a batch has passed.
func (n *node) startPipe() *pipe {
	p := n.newPipe()
	n.do(fmt.Sprintf(`PUT sinks/%s {"from":"topic/%[1]s","to":"main/%[1]s-out","exactly_once":%t}`, p.name, n.broker.Commit != ""))
	n.do(fmt.Sprintf(`PUT sources/%s {"from":"main/%[1]s-in","to":"topic/%[1]s"}`, p.name))
	p.produce()
	p.wantAll()
	return p
}

func value(number int) string { return fmt.Sprintf("record-%03d", number) }

// produce adds a batch to the first topic.
func (p *pipe) produce() {
	n := p.node
	records := make([]broker.Record, batch)
	for i := range records {
		records[i].Value = []byte(value(p.produced + i))
	}
	w, _, err := n.broker.Direct.OpenWriter(n.t.Context(), "producer", p.name+"-in", false)
	n.must(err)
	defer w.Close()
	n.must(w.Write(n.t.Context(), records, broker.Mark{}))
	p.produced += batch
}

// await waits until a source or sink fits, and has no problem.
func (p *pipe) await(path string, fits func(status) bool) {
	p.node.t.Helper()
	var s status
	if !livetest.Wait(func() bool {
		s = p.node.show(path + p.name)
		return fits(s) && s.Problem == ""
	}) {
		p.node.t.Fatalf("%s%s: got %+v after %d records", path, p.name, s, p.produced)
	}
}

func (p *pipe) awaitSource() {
	p.await("sources/", func(s status) bool { return s.Taken == p.produced && s.Open == 0 })
}

// wantAll checks that the second topic gets each record once, in order.
func (p *pipe) wantAll() {
	p.node.t.Helper()
	p.awaitSource()
	p.await("sinks/", func(s status) bool { return s.Next == p.produced && s.Lag == 0 })
	for number, r := range p.consume() {
		if string(r.Value) != value(number) || number >= p.produced {
			p.node.t.Fatalf("record %d of %d is %q", number, p.produced, r.Value)
		}
	}
}

// consume returns at least as many records of the second topic as were produced.
func (p *pipe) consume() (all []broker.Record) {
	n := p.node
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Minute)
	defer cancel()
	bounds, err := n.broker.Direct.Bounds(ctx, p.name+"-out", time.Time{})
	n.must(err)
	r, err := n.broker.Direct.OpenReader(ctx, "consumer", p.name+"-out", broker.Position{ID: bounds.ID, Next: bounds.First})
	n.must(err)
	defer r.Close()
	for next := bounds.First[0]; len(all) < p.produced || next < bounds.End[0]; {
		read, err := r.Read(ctx, 1000, 1<<20)
		n.must(err)
		all, next = append(all, read.Records...), read.Next[0]
	}
	return all
}
