//go:build integration

package model

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/pieces"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file runs the cases about streams.

const (
	// writingTimeout is shorter than some sleeps of an execution, so that deaf ones meet their successors.
	writingTimeout = 1500 * time.Millisecond

	// writingsEnd exceeds the time of all executions of a run.
	writingsEnd = 2 * time.Minute
)

// streamValue is a value with padding, so that a few of them fill a write.
type streamValue struct {
	pieces.Value
	Padding string `json:",omitempty"`
}

var (
	words    = holdfast.NewStream[streamValue]("words")
	speech   = holdfast.NewWorkflow[int, int]("speech")
	speaking = holdfast.NewActivity[int, int]("speak")
)

type streamSite struct {
	*site

	mu         sync.Mutex
	seen       pieces.Seen
	executions map[int]int // by the line of the start
	servers    int         // that have ended
	ending     bool        // the present one has crashed or is stopping
}

func checkStreams(t *testing.T, root *script.Node) (r result) {
	seen := inBubble(t, root, runStreams)
	if r.Failure = pieces.Judge(root, seen); r.Failure != nil {
		r.observations = fmt.Sprintf("%+v", *seen)
	}
	return r
}

func runStreams(t *testing.T, root *script.Node) *pieces.Seen {
	s := &streamSite{site: newSite(t, root), executions: map[int]int{}}
	s.start(s.app())
	for _, key := range []string{"a", "b", "c"} {
		s.addReader(key)
	}
	for _, action := range root.Body {
		s.act(action)
		s.pass(pace)
	}
	s.pass(writingsEnd)
	for _, n := range root.Body {
		if n.Op == "start" {
			s.noteResult(n.Word("run"))
		}
	}
	s.stop()
	return &s.seen
}

func (s *streamSite) app() *holdfast.App {
	return holdfast.NewApp("streams", words.Options(holdfast.FeedOptions{Keep: s.lines[1].Int("keep")}),
		speech.Handle(func(ctx *holdfast.WorkflowContext, line int) (int, error) { return speaking.Call(ctx, line) }),
		speaking.Handle(s.speak, holdfast.Timeout(writingTimeout), holdfast.Retry{Attempts: 3}))
}

func (s *streamSite) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *streamSite) act(n *script.Node) {
	switch n.Op {
	case "start":
		_, err := speech.Submit(s.client, n.Word("run"), n.Line)
		s.must(err)
	case "sleep":
		s.pass(n.Time("for"))
	case "follow":
		s.addReader(n.Word("key"))
	case "cancel":
		_ = speech.Cancel(s.client, n.Word("to")) // the run may have ended, or the case lacks it
	case "retry":
		_ = speech.RestartFrom(s.client, n.Word("to"), holdfast.FailedStep) // the run may not have failed
	case "delete":
		s.must(words.Delete(s.client, n.Word("key")))
	case "erase":
		s.must(words.Erase(s.client, n.Word("key")))
	default:
		s.replaceServer(n)
	}
}

func (s *streamSite) replaceServer(n *script.Node) {
	s.locked(func() { s.ending = true })
	if n.Op == "crash" {
		s.store.Crash()
	}
	s.stop()
	s.locked(func() {
		s.servers++
		s.ending = false
	})
	s.pass(n.Time("down"))
	s.start(s.app())
	for reader := range s.seen.Readers {
		s.follow(reader)
	}
}

func (s *streamSite) addReader(key string) {
	s.locked(func() { s.seen.Readers = append(s.seen.Readers, pieces.Reader{Key: key}) })
	s.follow(len(s.seen.Readers) - 1)
}

// follow lets a reader continue until its server ends.
func (s *streamSite) follow(reader int) {
	var key, after string
	s.locked(func() {
		r := s.seen.Readers[reader]
		if key = r.Key; len(r.Pieces) > 0 {
			after = r.Pieces[len(r.Pieces)-1].ID
		}
	})
	c := s.client
	s.requests.Go(func() {
		for p, err := range words.Follow(c, key, after) {
			if err != nil {
				return
			}
			got := pieces.Piece{ID: p.ID, Part: p.Part, Begin: p.Begin, End: p.End, Reset: p.Reset}
			for _, v := range p.Values {
				got.Values = append(got.Values, v.Value)
			}
			s.locked(func() { s.seen.Readers[reader].Pieces = append(s.seen.Readers[reader].Pieces, got) })
		}
	})
}

func (s *streamSite) noteResult(run string) {
	ctx, cancel := context.WithTimeout(s.client, time.Second)
	defer cancel()
	writer, err := speech.Result(s.server.Client().With(ctx), run)
	s.locked(func() {
		if ctx.Err() != nil {
			s.seen.Open = append(s.seen.Open, run)
		} else if err == nil {
			s.seen.Recorded = append(s.seen.Recorded, writer)
		}
	})
}

// speaker is an execution of the activity, with its present writer.
type speaker struct {
	*streamSite
	ctx    context.Context
	given  context.Context // ends with the attempt, also if the execution is deaf
	key    string
	server int // the value of servers at its beginning
	number int // of the writer
	out    *holdfast.StreamWriter[streamValue]
}

// speak returns the number of its last writer.
func (s *streamSite) speak(ctx context.Context, line int) (int, error) {
	start, execution := s.lines[line], &script.Node{Body: []*script.Node{script.New("write", "n=2")}}
	k := &speaker{streamSite: s, ctx: ctx, given: ctx, key: start.Word("key")}
	s.locked(func() {
		if earlier := s.executions[line]; earlier < len(start.Body) {
			execution = start.Body[earlier]
		}
		s.executions[line]++
		k.server = s.servers
	})
	if execution.Has("deaf") {
		k.ctx = context.WithoutCancel(ctx)
		time.Sleep(execution.Time("late"))
	}
	k.open()
	for _, n := range execution.Body {
		k.run(n)
	}
	var err error
	if !execution.Has("unclosed") {
		err = k.close()
	}
	if execution.Has("fails") {
		err = errors.New("the model is overloaded")
	}
	k.note(nil, func(w *pieces.Writer) { w.Returned = !k.isStopped() })
	return k.number, err
}

func (k *speaker) open() {
	attempt := holdfast.AttemptFrom(k.ctx)
	k.locked(func() {
		k.number = len(k.seen.Writers)
		k.seen.Writers = append(k.seen.Writers, pieces.Writer{Part: attempt.ID, Key: k.key, Attempt: attempt.Number})
	})
	k.out = words.Open(k.ctx, k.key)
	k.note(nil, func(w *pieces.Writer) { w.Interrupted = k.isStopped() })
}

// isStopped reports whether the context or the server of the execution has ended. The caller holds the lock.
func (k *speaker) isStopped() bool { return k.ctx.Err() != nil || k.ending || k.servers > k.server }

// note changes the record of the writer, and adds its first error.
func (k *speaker) note(err error, change func(w *pieces.Writer)) {
	k.locked(func() {
		w := &k.seen.Writers[k.number]
		if err != nil && w.Failure == "" && !w.Closed {
			w.Failure = codeOf(err)
			w.Stopped = k.isStopped()
			w.Outlived = k.given.Err() != nil
		}
		change(w)
	})
}

func (k *speaker) run(n *script.Node) {
	switch n.Op {
	case "write":
		for range n.Int("n") {
			k.write(n.Has("wide"))
		}
	case "sleep":
		select {
		case <-time.After(n.Time("for")):
		case <-k.ctx.Done():
		}
	case "close":
		_ = k.close() // the last Close returns the same
	case "reopen":
		k.open()
	case "oversize":
		err := k.out.Write(streamValue{Padding: strings.Repeat("x", 32<<10)})
		k.note(err, func(w *pieces.Writer) { w.Oversize = w.Oversize || !w.Closed })
	}
}

func (k *speaker) write(wide bool) {
	var v streamValue
	k.note(nil, func(w *pieces.Writer) { v.Value = pieces.Value{Writer: k.number, Place: w.Written} })
	if wide {
		v.Padding = strings.Repeat("x", 12<<10)
	}
	err := k.out.Write(v)
	k.note(err, func(w *pieces.Writer) {
		if err == nil {
			w.Written++
		}
	})
}

func (k *speaker) close() error {
	k.note(nil, func(w *pieces.Writer) { w.Closing = true })
	err := k.out.Close()
	k.note(err, func(w *pieces.Writer) { w.Closed = err == nil })
	return err
}
