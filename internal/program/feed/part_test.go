package feed

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func newStreamStepper(t *testing.T, f Feed) *stepper {
	f.Stream = true
	s := newStepper(t, f)
	s.rows[fieldParts] = map[string][]byte{}
	return s
}

// write returns "stored", "repeat", or the code of the error.
func (s *stepper) write(w Write) string {
	w.Part = cmp.Or(w.Part, "p")
	switch o := s.do(HandlerWrite, string(jsonOf(w))); {
	case o.Err != nil:
		return o.Err.Code
	case len(o.Changes) == 0 && o.Root == nil:
		return "repeat"
	}
	return "stored"
}

// pieces returns the kept entries, one after the other.
func (s *stepper) pieces() string {
	var all strings.Builder
	for _, e := range outputOf[Page](s.do(HandlerRead, "{}")).Entries {
		all.Write(e.Value)
	}
	return all.String()
}

func TestPartTakesOnlyTheNextWriteOfItsNewestWriter(t *testing.T) {
	s, values := newStreamStepper(t, Feed{}), []byte("[1]")
	for _, c := range []struct {
		name  string
		write Write
		want  string
	}{
		{"values without a beginning", Write{Writer: "a", Attempt: 2, Number: 1, Values: values}, msg.CodeSuperseded},
		{"a beginning", Write{Writer: "a", Attempt: 2}, "stored"},
		{"its values", Write{Writer: "a", Attempt: 2, Number: 1, Values: values}, "stored"},
		{"the same values", Write{Writer: "a", Attempt: 2, Number: 1, Values: values}, "repeat"},
		{"a delayed copy of the beginning", Write{Writer: "a", Attempt: 2}, "repeat"},
		{"values after a gap", Write{Writer: "a", Attempt: 2, Number: 3, Values: values}, msg.CodeSuperseded},
		{"an earlier attempt", Write{Writer: "z", Attempt: 1}, msg.CodeSuperseded},
		{"the same attempt after a crash", Write{Writer: "b", Attempt: 2}, "stored"},
		{"values of the replaced writer", Write{Writer: "a", Attempt: 2, Number: 1, Values: values}, msg.CodeSuperseded},
		{"a delayed copy of its beginning", Write{Writer: "a", Attempt: 2}, msg.CodeSuperseded},
		{"the end", Write{Writer: "b", Attempt: 2, Number: 1, End: true}, "stored"},
		{"the same end", Write{Writer: "b", Attempt: 2, Number: 1, End: true}, "repeat"},
		{"values after the end", Write{Writer: "b", Attempt: 2, Number: 2, Values: values}, msg.CodeInvalidArgument},
		{"a later attempt", Write{Writer: "c", Attempt: 3}, "stored"},
		{"a beginning with values", Write{Writer: "d", Attempt: 3, Values: values}, msg.CodeInvalidArgument},
		{"an empty write", Write{Writer: "c", Attempt: 3, Number: 1}, msg.CodeInvalidArgument},
		{"values that are null", Write{Writer: "c", Attempt: 3, Number: 1, Values: []byte("null")}, msg.CodeInvalidArgument},
		{"no writer", Write{Attempt: 3}, msg.CodeInvalidArgument},
		{"a part with a quotation mark", Write{Part: `"`, Writer: "e"}, msg.CodeInvalidArgument},
	} {
		s.want(c.name, s.write(c.write), c.want)
	}
	const begin = `{"part":"p","begin":true}`
	s.want("pieces", s.pieces(), begin+`{"part":"p","values":[1]}`+begin+`{"part":"p","end":true}`+begin)
}

func TestEndedPartBeginsAgainOnlyForAWriterThatIsAlive(t *testing.T) {
	const begin, values, end = `{"part":"p","begin":true}`, `{"part":"p","values":[1]}`, `{"part":"p","end":true}`
	for keep, want := range map[uint64]string{1: values, 10: begin + end + begin + values} {
		s := newStreamStepper(t, Feed{Keep: keep})
		s.write(Write{Writer: "recorded", Attempt: 1})
		s.write(Write{Writer: "recorded", Attempt: 1, Number: 1, End: true})
		s.write(Write{Writer: "dead", Attempt: 1})
		s.write(Write{Writer: "alive", Attempt: 1})
		s.want("the last piece after two beginnings", strings.HasSuffix(s.pieces(), end), true)
		s.want("a late write", s.write(Write{Writer: "dead", Attempt: 1, Number: 1, End: true}), msg.CodeSuperseded)
		s.write(Write{Writer: "alive", Attempt: 1, Number: 1, Values: []byte("[1]")})
		s.want("pieces", s.pieces(), want)
	}
}

func TestLateBeginningLeavesAPartWithoutAnEndAsItIs(t *testing.T) {
	s := newStreamStepper(t, Feed{})
	s.write(Write{Writer: "recorded", Attempt: 1})
	s.write(Write{Writer: "recorded", Attempt: 1, Number: 1, Values: []byte("[1]")})
	s.write(Write{Writer: "dead", Attempt: 1})
	s.want("pieces", s.pieces(), `{"part":"p","begin":true}{"part":"p","values":[1]}`)
}

func TestWriteWithoutValuesAddsOnlyAWithheldBeginning(t *testing.T) {
	const begin = `{"part":"p","begin":true}`
	s := newStreamStepper(t, Feed{})
	for n, writer := range []string{"crashed", "silent"} {
		s.write(Write{Writer: writer})
		s.want("the second write", s.write(Write{Writer: writer, Number: 1, Values: []byte("[]")}), "stored")
		s.want("pieces", s.pieces(), strings.Repeat(begin, n+1))
	}
	s.do(HandlerWrite, `{"part":"p","writer":"silent","number":2,"values": [ ] }`)
	s.do(HandlerWrite, `{"part":"p","writer":"silent","number":3,"values":[[]]}`)
	s.want("pieces", s.pieces(), begin+begin+`{"part":"p","values":[[]]}`)
}

func TestKeyKeepsABoundedNumberOfPartsAndWriters(t *testing.T) {
	s := newStreamStepper(t, Feed{Keep: 2})
	s.write(Write{Part: "quiet", Writer: "a"})
	s.write(Write{Part: "busy", Writer: "a"})
	for n := range uint64(2 * partsMax) {
		s.write(Write{Part: fmt.Sprint(n), Writer: "a"})
		s.write(Write{Part: "crashing", Writer: fmt.Sprint(n)})
		s.want("the write of a busy part", s.write(Write{Part: "busy", Writer: "a", Number: n + 1, Values: []byte("[1]")}), "stored")
		if rows, bytes := len(s.rows[fieldParts]), len(s.rows[fieldParts]["crashing"]); rows > partsMax || bytes > 100 {
			t.Fatalf("got %d parts and a row of %d bytes, want at most %d and 100", rows, bytes, partsMax)
		}
	}
	s.want("the write of a forgotten part", s.write(Write{Part: "quiet", Writer: "a", Number: 1, End: true}), msg.CodeSuperseded)
}

func TestEndedPartExpiresWithItsEntriesAndAnOpenOneContinues(t *testing.T) {
	s := newStreamStepper(t, Feed{For: time.Minute})
	s.write(Write{Part: "open", Writer: "a"})
	s.write(Write{Part: "ended", Writer: "a"})
	s.write(Write{Part: "ended", Writer: "a", Number: 1, End: true})
	s.pass(time.Hour)
	s.want("parts", len(s.rows[fieldParts]), 1)
	s.want("the end of the open part", s.write(Write{Part: "open", Writer: "a", Number: 1, End: true}), "stored")
	s.pass(time.Hour)
	s.want("rows", len(s.rows[fieldParts])+len(s.rows[fieldEntries]), 0)
}

func TestWriterWithAWithheldBeginningOutlivesTheEndedPart(t *testing.T) {
	s := newStreamStepper(t, Feed{For: time.Minute})
	s.write(Write{Writer: "crashed"})
	s.write(Write{Writer: "crashed", Number: 1, End: true})
	s.write(Write{Writer: "quiet"})
	s.pass(time.Hour)
	s.want("its end", s.write(Write{Writer: "quiet", Number: 1, End: true}), "stored")
	s.want("pieces", s.pieces(), `{"part":"p","begin":true}{"part":"p","end":true}`)
}
