//go:build integration

package node_test

// Goal: when the host fails, all callers get an error that says what is known, the node
// stops, and the next start finds all acknowledged data. Method: a node on a host in memory
// that fails on demand.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

var errCable = errors.New("the cable is out")

// blockKey makes the turns of a key wait until release is called. Each of them first sends
// a value to began.
func (r *rig) blockKey(key string) (began chan uint64, release func()) {
	began, let := make(chan uint64, 100), make(chan struct{})
	r.script.hook("do", func(_ context.Context, t *msg.Turn) {
		if t.Message.Target.Key == key {
			began <- t.Run
			<-let
		}
	})
	return began, sync.OnceFunc(func() { close(let) })
}

func TestFailedWriteIsReportedToAllCallers(t *testing.T) {
	for _, stored := range []bool{false, true} {
		r := newRig(t).start()
		began, release := r.blockKey("slow")
		r.must(r.do("a", order{Write: "before"}))
		replies := make(chan msg.Reply, 2)
		go func() { replies <- r.do("slow", order{Write: "running"}) }()
		<-began
		go func() { replies <- r.do("slow", order{Write: "queued"}) }()
		r.until("the request is queued", func() bool { return r.Stats(context.Background()).Partitions.Queued == 1 })
		r.store.FailAppend(errCable, stored)
		r.wantCode(r.do("a", order{Write: "unknown"}), msg.CodeUnavailable)
		for range 2 { // the second caller waits for a running handler
			reply := <-replies
			if r.wantCode(reply, msg.CodeUnavailable); !strings.Contains(reply.Err.Message, errCable.Error()) || !strings.Contains(reply.Err.Message, "may have been processed") {
				t.Errorf("got %v, want the reason and that the request may have been processed", reply.Err)
			}
		}
		if err := <-r.Failed(); !errors.Is(err, host.ErrPoisoned) || !errors.Is(err, errCable) {
			t.Errorf("got %v, want ErrPoisoned with %v", err, errCable)
		}
		if reply := r.do("b", order{Write: "late"}); reply.Err != ingress.ErrStopped {
			t.Errorf("got %v, want %v", reply.Err, ingress.ErrStopped)
		}
		release()
		if err := r.Close(context.Background()); !errors.Is(err, host.ErrPoisoned) {
			t.Errorf("close: got %v, want ErrPoisoned", err)
		}
		if len(r.Failed()) > 0 {
			t.Error("Failed yields a second error")
		}
		r.store.Crash()
		r.start()
		if got := r.look("a"); len(got) != map[bool]int{false: 1, true: 2}[stored] || got[0] != "before" {
			t.Errorf("stored %v: got %v", stored, got)
		}
		if got := append(r.look("slow"), r.look("b")...); len(got) > 0 {
			t.Errorf("got %v, want nothing, because it was never written", got)
		}
		r.stop()
	}
}

func TestFullDiskRefusesOnlyNewWork(t *testing.T) {
	r := newRig(t).start()
	began, release := r.blockKey("slow")
	r.must(r.do("a", order{Write: "x"}))
	running := make(chan msg.Reply, 1)
	go func() { running <- r.do("slow", order{Write: "y", Send: map[string]string{"b": "sent"}}) }()
	<-began
	r.store.SetRoom(errors.New("the disk is full"))
	r.wantCode(r.do("a", order{Write: "refused"}), msg.CodeResourceExhausted)
	submit := msg.Request{Operation: msg.OperationSubmit, Target: msg.Ref{Kind: "cell", Key: "a"}, Handler: "do", Payload: payload(order{})}
	r.wantCode(r.request(&submit), msg.CodeResourceExhausted)
	if got := r.look("a"); len(got) != 1 {
		t.Errorf("got %v, want the one write", got)
	}
	release()
	r.must(<-running) // was admitted before
	r.written("b", 1)
	r.store.SetRoom(nil)
	r.must(r.do("a", order{Write: "there is room again"}))
	r.stop()
}

// faultyFiles are the files of a host, with some operations that fail or lie.
type faultyFiles struct {
	host.Files
	create, publish, list, read error
	edit                        func(*host.Manifest) // may be nil
}

type faultyHost struct {
	host.Host
	files faultyFiles
}

func (h faultyHost) Files() host.Files { return h.files }

// withFiles returns a value for rig.wrap.
func withFiles(files faultyFiles) func(host.Host) host.Host {
	return func(h host.Host) host.Host {
		files.Files = host.FilesOf(h)
		return faultyHost{h, files}
	}
}

func (f faultyFiles) Create(id host.FileID) (host.SnapshotWriter, error) {
	if f.create != nil {
		return nil, f.create
	}
	return f.Files.Create(id)
}

func (f faultyFiles) Publish(m host.Manifest) error {
	if f.publish != nil {
		return f.publish
	}
	return f.Files.Publish(m)
}

func (f faultyFiles) Manifest() (host.Manifest, error) {
	m, err := f.Files.Manifest()
	if f.edit != nil {
		m.Checkpoints = slices.Clone(m.Checkpoints)
		f.edit(&m)
	}
	return m, cmp.Or(f.list, err)
}

func (f faultyFiles) Read(id host.FileID, first, count int) ([][]byte, error) {
	if f.read != nil {
		return nil, f.read
	}
	return f.Files.Read(id, first, count)
}

func TestFailedPublicationsDoNotStopTheNode(t *testing.T) {
	// A loop asks for a publication after 1 MiB of its own records, and each partition may have its own loop.
	const entities = 12 * rigPartitions
	for name, broken := range map[string]faultyFiles{"create": {create: errCable}, "publish": {publish: errCable}} {
		r := newRig(t).start()
		r.stop() // the data has its first manifest
		r.config.Rows.PublishBytes = 1 << 20
		r.wrap = withFiles(broken)
		r.start()
		for n := range entities {
			r.must(r.do(fmt.Sprint(n), order{Write: strings.Repeat("x", 100_000)}))
		}
		r.until("a publication is tried", func() bool { return r.Stats(context.Background()).Loops.CheckpointFailures > 0 })
		r.stop()
		if !strings.Contains(r.log.String(), errCable.Error()) {
			t.Errorf("%s: the log does not contain the cause: %s", name, r.log)
		}
		r.wrap = nil
		r.start()
		if got := r.Recovery(); got.Entities != entities || got.Records < entities {
			t.Errorf("%s: got %+v, want %d entities from the log", name, got, entities)
		}
		r.stop()
	}
}

// unreadable is a host whose log cannot be read.
type unreadable struct {
	host.Host
	frames, acquire error
}

func (u unreadable) Log() host.Log     { return unreadableLog{u.Host.Log(), u} }
func (u unreadable) Files() host.Files { return host.FilesOf(u.Host) }

type unreadableLog struct {
	host.Log
	u unreadable
}

func (l unreadableLog) Acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	if l.u.acquire != nil {
		return 0, host.Frame{}, l.u.acquire
	}
	return l.Log.Acquire(ctx)
}

func (l unreadableLog) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	if l.u.frames == nil {
		return l.Log.Frames(from)
	}
	return func(yield func(host.Frame, error) bool) { yield(host.Frame{}, l.u.frames) }
}

func TestStartFailsIfTheHostCannotBeRead(t *testing.T) {
	r := newRig(t).start()
	r.must(r.do("a", order{Write: "x"}))
	r.stop()
	for what, wrap := range map[string]func(host.Host) host.Host{
		"acquire":      func(h host.Host) host.Host { return unreadable{Host: h, acquire: errCable} },
		"log":          func(h host.Host) host.Host { return unreadable{Host: h, frames: errCable} },
		"manifest":     withFiles(faultyFiles{list: errCable}),
		"stored state": withFiles(faultyFiles{read: errCable}),
	} {
		r.wrap = wrap
		if err := r.tryStart(); !errors.Is(err, errCable) || !strings.Contains(err.Error(), what) {
			t.Errorf("%s: got %v", what, err)
		}
	}
	r.wrap = nil
	r.start()
	r.stop()
}

// garbled is a host that changes the frames that it reads.
type garbled struct {
	host.Host
	frame func([]byte) []byte
}

func (g garbled) Log() host.Log     { return garbledLog{g.Host.Log(), g} }
func (g garbled) Files() host.Files { return host.FilesOf(g.Host) }

type garbledLog struct {
	host.Log
	g garbled
}

func (l garbledLog) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	return func(yield func(host.Frame, error) bool) {
		for f, err := range l.Log.Frames(from) {
			if l.g.frame != nil && err == nil {
				f.Payload = l.g.frame(f.Payload)
			}
			if !yield(f, err) {
				return
			}
		}
	}
}

// TestInvalidRecordsAreErrCorrupt flips every byte of small frames, as a host
// without checksums might. Each start must succeed or fail with ErrCorrupt; it must not
// panic.
func TestInvalidRecordsAreErrCorrupt(t *testing.T) {
	flip := func(at int, bit byte) func([]byte) []byte {
		return func(b []byte) []byte {
			if at < len(b) {
				b[at] ^= bit
			}
			return b
		}
	}
	corrupt := 0
	for at := range 160 {
		// Each byte gets new data. A start that succeeds may publish, and later ones would not read the frames.
		r := newRig(t)
		r.wrap = func(h host.Host) host.Host { return noTrim{h} }
		r.start()
		r.must(r.do("a", order{Write: "x", Send: map[string]string{"b": "y"}}))
		r.settled()
		r.crash()

		r.wrap = func(h host.Host) host.Host { return noTrim{garbled{Host: h, frame: flip(at, 1<<(at%8))}} }
		switch err := r.tryStart(); {
		case err == nil:
			r.crash()
		case errors.Is(err, host.ErrCorrupt), errors.Is(err, host.ErrIncompatible):
			corrupt++
		default:
			t.Errorf("byte %d: got %v, want ErrCorrupt", at, err)
		}
	}
	if corrupt < 10 {
		t.Errorf("only %d flipped bytes were reported, want more", corrupt)
	}
}
