// Package pieces has the laws of streams. It judges what the writers and readers of a case have seen.
//
// The root of a case may have keep=N. Its actions are:
//
//	start run= key=   starts a run with one activity, which writes to the key; the body has its executions
//	follow key=       adds a reader at the oldest piece; each key has one from the beginning
//	cancel, retry to= cancel a run, and restart a failed one from its failed step
//	delete, erase key=, sleep for=, restart and crash [down=]
//
// An execution opens the stream, runs its body and closes the stream. One that is deaf ignores the end of its
// context, and so outlives its timeout; with late= it waits before it opens. One that fails returns an error, and one that
// is unclosed does not call Close. The statements are write n= [wide], sleep for=, close, reopen and oversize.
// After the listed executions, further ones write two values.
//
// Invariant: the package imports nothing of Holdfast.
package pieces

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// Value is the value that a writer has written at a place, from 0.
type Value struct{ Writer, Place int }

// Writer has the calls of one Open. Its number is its index in Seen.Writers.
type Writer struct {
	Part, Key string
	Attempt   int
	Written   int    // the values for which Write has returned nil
	Closing   bool   // it has called Close
	Closed    bool   // Close has returned nil
	Failure   string // the code of its first error, apart from those of writes after Close
	Oversize  bool   // it has written a value that is too large
	Stopped   bool   // its context or its server had ended at the failure
	Outlived  bool   // its attempt was over at the failure, so its activity may have ended

	Interrupted bool // one of them had ended when Open returned, so Open may have failed without a Failure
	Returned    bool // its execution has returned while both were alive
}

// Piece is a piece that a reader got.
type Piece struct {
	ID, Part          string
	Begin, End, Reset bool
	Values            []Value
}

// Reader has the pieces of one reader, which has resumed after each restart.
type Reader struct {
	Key    string
	Pieces []Piece
}

// Seen has the observations of a case.
type Seen struct {
	Writers  []Writer
	Readers  []Reader
	Recorded []int    // the writers whose numbers are the results of runs
	Open     []string // the runs that have not ended
}

// Judge returns the first law that a case has broken, or nil.
func Judge(root *script.Node, s *Seen) *script.Failure {
	if len(s.Open) > 0 {
		return broken("every run ends", "%v have not", s.Open)
	}
	for n := range s.Writers {
		if failure := s.judgeError(root, n); failure != nil {
			return failure
		}
	}
	for _, r := range s.Readers {
		if failure := s.judgeReader(root, &r); failure != nil {
			return failure
		}
	}
	return s.judgeAgreement()
}

func broken(law, format string, args ...any) *script.Failure {
	return &script.Failure{Law: law, Detail: fmt.Sprintf(format, args...)}
}

func isRemoved(root *script.Node, key string) bool {
	return slices.ContainsFunc(root.Body, func(n *script.Node) bool { return (n.Op == "delete" || n.Op == "erase") && n.Word("key") == key })
}

func (s *Seen) judgeError(root *script.Node, number int) *script.Failure {
	w := s.Writers[number]
	rivals := 0
	for n, other := range s.Writers {
		if n != number && other.Part == w.Part && other.Attempt >= w.Attempt {
			rivals++
		}
	}
	switch {
	case w.Oversize && w.Closed:
		return broken("a refused value fails its writer", "writer %d has closed its part", number)
	case w.Failure == "", w.Stopped:
	case w.Failure == "superseded" && (rivals > 0 || w.Outlived || isRemoved(root, w.Key)):
	case w.Failure == "erased" && isRemoved(root, w.Key):
	case w.Failure == "payload_too_large" && w.Oversize:
	default:
		return broken("a write is refused only for a documented reason", "writer %d got %s", number, w.Failure)
	}
	return nil
}

// shown is a part as a reader has it since a beginning.
type shown struct {
	values []Value
	ended  bool
}

// replay is the state of a reader that follows the guide.
type replay struct {
	*Seen
	parts    map[string]*shown
	attempts map[string]int // the highest one with a value, by part
	finished []int          // the writers whose parts have begun again
	ended    []int          // the writers with values whose end it has seen
	whole    bool           // it has missed no piece
}

func (s *Seen) judgeReader(root *script.Node, r *Reader) *script.Failure {
	state := &replay{Seen: s, parts: map[string]*shown{}, attempts: map[string]int{}, whole: !root.Has("keep") && !isRemoved(root, r.Key)}
	for _, p := range r.Pieces {
		if failure := state.take(p); failure != nil {
			return failure
		}
	}
	if !state.whole {
		return nil
	}
	for n, w := range s.Writers {
		if w.Key == r.Key && w.Closed && w.Written > 0 && !slices.Contains(state.ended, n) {
			return broken("a closed part is durable", "a reader lacks the end of writer %d", n)
		}
	}
	for _, n := range s.Recorded {
		w := s.Writers[n]
		last := state.parts[w.Part]
		if w.Key == r.Key && last != nil && len(last.values) > 0 && last.values[0].Writer != n {
			return broken("a part keeps no other execution than the recorded one", "it has %+v, and the result is of writer %d", last, n)
		}
		if w.Key == r.Key && (w.Closed || w.Failure == "" && !w.Interrupted) && !s.isOutputOf(n, last) {
			return broken("a reader ends with the recorded execution", "it has %+v, and the result is of writer %d", last, n)
		}
	}
	return nil
}

// isOutputOf reports whether a part has only values of a writer, and all of them if the writer has closed it or returned.
func (s *Seen) isOutputOf(number int, part *shown) bool {
	w := s.Writers[number]
	switch {
	case part == nil, len(part.values) > 0 && part.values[0].Writer != number:
		return false
	case w.Closed:
		return part.ended && len(part.values) == w.Written
	}
	return !part.ended && (!w.Returned || len(part.values) == w.Written)
}

func (r *replay) take(p Piece) *script.Failure {
	part := r.parts[p.Part]
	switch {
	case p.Reset && r.whole:
		return broken("a reset has a cause", "nothing was trimmed or deleted before %s", p.ID)
	case p.Reset:
		clear(r.parts)
		clear(r.attempts)
	case p.Begin:
		if part != nil && len(part.values) > 0 {
			r.finished = append(r.finished, part.values[0].Writer)
		}
		r.parts[p.Part] = new(shown)
	case part == nil && r.whole, part != nil && part.ended:
		return broken("values lie between a beginning and an end", "piece %s does not", p.ID)
	case part == nil:
	case p.End:
		return r.takeEnd(p, part)
	default:
		return r.takeValues(p, part)
	}
	return nil
}

func (r *replay) takeValues(p Piece, part *shown) *script.Failure {
	for _, v := range p.Values {
		part.values = append(part.values, v)
		w := r.Writers[v.Writer]
		switch {
		case slices.Contains(r.finished, v.Writer), w.Attempt < r.attempts[p.Part]:
			return broken("a replaced writer adds nothing", "piece %s has %+v", p.ID, v)
		case w.Part != p.Part || v != Value{part.values[0].Writer, len(part.values) - 1}:
			return broken("a part has a prefix of one writer", "piece %s makes it %+v", p.ID, part.values)
		}
		r.attempts[p.Part] = w.Attempt
	}
	return nil
}

func (r *replay) takeEnd(p Piece, part *shown) *script.Failure {
	part.ended = true
	writer := slices.IndexFunc(r.Writers, func(w Writer) bool { return w.Part == p.Part && w.Closing && w.Written == 0 })
	if len(part.values) > 0 {
		writer = part.values[0].Writer
		r.ended = append(r.ended, writer)
	}
	if writer < 0 || !r.Writers[writer].Closing || r.Writers[writer].Written != len(part.values) {
		return broken("the end follows all values of a closed writer", "piece %s ends %+v", p.ID, part.values)
	}
	return nil
}

func (s *Seen) judgeAgreement() *script.Failure {
	known := map[string]string{}
	for _, r := range s.Readers {
		for _, p := range r.Pieces {
			if p.Reset {
				continue
			}
			id, text := r.Key+"/"+p.ID, fmt.Sprintf("%+v", p)
			if earlier, ok := known[id]; ok && earlier != text {
				return broken("all readers see the same pieces", "one has %s, and another %s", earlier, text)
			}
			known[id] = text
		}
	}
	return nil
}
