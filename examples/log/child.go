package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

// setup is the first line of a child's input. The others are orders.
type setup struct {
	Self                    replica.ID
	Peers                   map[replica.ID]string
	Dir, Recording, Profile string
}

// order is a request, a load, or an address at which to answer a measurement of round trips.
type order struct {
	Request Request
	Load    *load
	Echo    string
}

// answer is a line of a child's output.
type answer struct {
	Reply
	Measured *measured `json:",omitempty"`
}

// child runs a node until its input ends, so it never outlives its parent. File 3 is its listener.
func child(_ []string, out io.Writer) (err error) {
	var s setup
	orders := json.NewDecoder(os.Stdin)
	if err := orders.Decode(&s); err != nil {
		return err
	}
	config := live.Config{Self: s.Self, Peers: s.Peers, Dir: s.Dir, Logger: slog.New(slog.DiscardHandler)}
	if config.Listener, err = net.FileListener(os.NewFile(3, "listener")); err != nil {
		return err
	}
	if s.Recording != "" {
		if config.Recording, err = os.Create(s.Recording); err != nil {
			return err
		}
	}
	if s.Profile != "" {
		file, err := os.Create(s.Profile)
		if err = errors.Join(err, pprof.StartCPUProfile(file)); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	w := &worker{answers: json.NewEncoder(out)}
	if w.node, err = live.Start(system, config, w.deliver); err != nil {
		return err
	}
	go w.obey(orders)
	<-w.node.Done()
	return w.node.Close()
}

// worker is the node of a child.
type worker struct {
	node    *live.Node[Request]
	answers *json.Encoder
	load    atomic.Pointer[load]
}

func (w *worker) obey(orders *json.Decoder) {
	defer w.node.Close()
	for o := (order{}); orders.Decode(&o) == nil; o = (order{}) {
		switch l := o.Load; {
		case l != nil:
			l.began, l.sent = time.Now(), make([]time.Duration, l.Clients)
			w.load.Store(l)
			for i := range l.sent {
				w.node.TryAsk(Request{Client: strconv.Itoa(i), Number: uint64(l.began.UnixMicro()), Command: Command{Text: loadText}})
			}
		case o.Echo != "":
			echo(o.Echo)
		default:
			_ = w.node.Ask(context.Background(), o.Request) // child reports the end of the node
		}
	}
}

// load is clients in the node's process, each with one entry in flight. Their names are numbers.
type load struct {
	Clients int
	For     time.Duration

	began time.Time
	sent  []time.Duration // by client
	times []time.Duration
}

var loadText = strings.Repeat("x", entryBytes)

// deliver passes a reply to the parent, or to its client in the load. A write fails only if the
// parent is gone, which also ends the input.
func (w *worker) deliver(r Reply) {
	i, err := strconv.Atoi(r.Client)
	if err != nil || r.Error != "" {
		_ = w.answers.Encode(answer{Reply: r})
		return
	}
	l := w.load.Load()
	now := time.Since(l.began)
	l.times, l.sent[i] = append(l.times, now-l.sent[i]), now
	if now < l.For {
		w.node.TryAsk(Request{Client: r.Client, Number: r.Number + 1, Command: Command{Text: loadText}})
	} else if l.Clients--; l.Clients == 0 {
		_ = w.answers.Encode(answer{Measured: new(summarize(l.times, now))})
	}
}
