package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// patience is the time after which a missing answer is a failure.
const patience = time.Minute

var ids = []replica.ID{1, 2, 3}

// cluster is three child processes. It keeps their listeners, so that no other program takes the
// port of a killed one. After the first failure its methods do nothing; close returns it.
type cluster struct {
	ctx       context.Context
	fail      context.CancelCauseFunc
	release   func()
	dir       string
	customize func(*setup)
	peers     map[replica.ID]string
	listeners map[replica.ID]*os.File
	processes map[replica.ID]*process // that are up
	answers   chan answer
	running   sync.WaitGroup
}

type process struct {
	kill  context.CancelFunc
	input io.WriteCloser
	ended chan struct{}
}

// startCluster starts the nodes in a new directory below dir.
func startCluster(dir string, customize func(*setup)) *cluster {
	c := &cluster{
		customize: customize, answers: make(chan answer, 1024),
		peers: map[replica.ID]string{}, listeners: map[replica.ID]*os.File{}, processes: map[replica.ID]*process{},
	}
	c.ctx, c.release = signal.NotifyContext(context.Background(), os.Interrupt)
	c.ctx, c.fail = context.WithCancelCause(c.ctx)
	c.ok(os.MkdirAll(dir, 0o700))
	var err error
	c.dir, err = os.MkdirTemp(dir, "holdfast-log-")
	c.ok(err)
	for _, id := range ids {
		if listener, err := listen(); c.ok(err) {
			c.peers[id] = listener.Addr().String()
			c.listeners[id], err = listener.File()
			c.ok(errors.Join(err, listener.Close()))
		}
	}
	c.startAll()
	return c
}

func listen() (*net.TCPListener, error) {
	return net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
}

// ok notes an error, and reports whether there has been none.
func (c *cluster) ok(err error) bool {
	if err != nil {
		c.fail(err)
	}
	return c.ctx.Err() == nil
}

// startAll starts the nodes that are down.
func (c *cluster) startAll() {
	for _, id := range ids {
		if program, err := os.Executable(); c.ok(err) && c.processes[id] == nil {
			c.start(id, program)
		}
	}
}

func (c *cluster) start(id replica.ID, program string) {
	alive, kill := context.WithCancel(context.Background())
	command := exec.CommandContext(alive, program, "child")
	command.ExtraFiles, command.Stderr = []*os.File{c.listeners[id]}, os.Stderr
	input, inErr := command.StdinPipe()
	output, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr, command.Start()); err != nil {
		c.fail(err)
		kill()
		return
	}
	p := &process{kill, input, make(chan struct{})}
	c.processes[id] = p
	c.running.Go(func() {
		defer close(p.ended)
		for lines, a := json.NewDecoder(output), (answer{}); lines.Decode(&a) == nil; a = (answer{}) {
			select {
			case c.answers <- a:
			case <-c.ctx.Done():
			}
		}
		if err := command.Wait(); alive.Err() == nil {
			c.fail(fmt.Errorf("%v has ended by itself: %v", id, err))
		}
	})
	s := setup{Self: id, Peers: c.peers, Dir: filepath.Join(c.dir, id.String())}
	c.customize(&s)
	c.send(id, s)
}

// kill sends SIGKILL to nodes, and waits for their end.
func (c *cluster) kill(victims ...replica.ID) {
	for _, id := range victims {
		if p := c.processes[id]; p != nil {
			p.kill()
			delete(c.processes, id)
			defer func() { <-p.ended }()
		}
	}
}

// send writes a line to a node, if it is up.
func (c *cluster) send(id replica.ID, line any) {
	if p := c.processes[id]; p != nil {
		c.ok(json.NewEncoder(p.input).Encode(line))
	}
}

// next returns the next answer of any node, or false after a failure.
func (c *cluster) next() (a answer, ok bool) {
	select {
	case a = <-c.answers:
	case <-c.ctx.Done():
	case <-time.After(patience):
		c.fail(fmt.Errorf("no node has answered for %v", patience))
	}
	return a, c.ok(nil)
}

// call sends an order and returns its answer. It skips those for other clients.
func (c *cluster) call(id replica.ID, o order) answer {
	c.send(id, o)
	for {
		if a, ok := c.next(); !ok || a.Client == o.Request.Client {
			return a
		}
	}
}

// last returns the last entry, once a node has all.
func (c *cluster) last(id replica.ID) Reply {
	return c.call(id, order{Request: Request{Client: "reader"}}).Reply
}

// close stops the nodes, removes their data and returns the first failure.
func (c *cluster) close() error {
	err := context.Cause(c.ctx)
	c.fail(nil)
	c.release()
	for _, p := range c.processes {
		p.input.Close()
		defer time.AfterFunc(patience, p.kill).Stop()
	}
	c.running.Wait()
	for _, listener := range c.listeners {
		listener.Close()
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}
