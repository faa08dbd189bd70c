package redact

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// HeaderBrief is the header with which the console asks for an answer without large values.
const HeaderBrief = "Holdfast-Brief"

// The sizes in a brief reply, in bytes.
const (
	wholeBytesMax = 1 << 20  // of a journal, a state or a result that stays whole; a page shows about as much of one value
	valueBytesMax = 16 << 10 // of each value in a larger one, and in a list
	headBytes     = 1 << 10  // that remain of a longer value
)

// entriesShown is the number of entries that remain of a large map or list.
const entriesShown = 99

type briefKey struct{}

// WithBrief returns a handler whose GET requests with HeaderBrief get brief replies from a Door.
func WithBrief(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header[HeaderBrief] != nil {
			r = r.WithContext(context.WithValue(r.Context(), briefKey{}, true))
		}
		next.ServeHTTP(w, r)
	})
}

func isBrief(ctx context.Context) bool { return ctx.Value(briefKey{}) != nil }

// shortenReply shortens the values of runs and dead letters. The pages of feeds, topics and views have limits of their own.
func shortenReply(q question, reply *msg.Reply) {
	if reply.Workflow != nil {
		reply.Workflow = shortenRun(reply.Workflow, wholeBytesMax)
		reply.State = shortenJournal(reply.State)
	}
	if q.operation == msg.OperationHistory {
		reply.Workflows = slices.Clone(reply.Workflows)
		for n, w := range reply.Workflows {
			reply.Workflows[n] = shortenRun(w, valueBytesMax)
		}
	}

	for n := range reply.Pending {
		reply.Pending[n].Err = reply.Pending[n].Err.Shortened(valueBytesMax)
	}

	changeDetails(reply, func(d *msg.Detail) {
		if d.Workflow != nil {
			d.State = shortenJournal(d.State)
		}
		if d.DeadLetter != nil {
			d.DeadLetter = new(*d.DeadLetter)
			m := &d.DeadLetter.Message
			m.Payload = shorten(translate.InputOf(m.Target, m.Handler, m.Payload), valueBytesMax)
			d.DeadLetter.State = shorten(d.DeadLetter.State, valueBytesMax)
		}
	})
}

// shorten replaces a value of more than bytesMax by a JSON string with its beginning and its size.
func shorten(p msg.Payload, bytesMax int) msg.Payload {
	if len(p.Body) <= bytesMax {
		return p
	}
	text := fmt.Sprintf("(%d bytes of %s)", len(p.Body), p.ContentType)
	if p.ContentType == "" || p.ContentType == translate.ContentTypeJSON {
		text = fmt.Sprintf("(%d bytes) %s…", len(p.Body), strings.ToValidUTF8(string(p.Body[:headBytes]), ""))
	}
	return msg.Payload{Body: answer.AppendString(nil, text)}
}

func shortenRun(w *msg.Workflow, bytesMax int) *msg.Workflow {
	short := *w
	short.Output = shorten(w.Output, bytesMax)
	short.Err = w.Err.Shortened(valueBytesMax)
	short.Begin = slices.Clone(w.Begin)
	shortenDeliveries(short.Begin)
	return &short
}

func shortenDeliveries(list []msg.Delivery) {
	for n := range list {
		list[n].Payload = shorten(list[n].Payload, valueBytesMax)
		list[n].Err = list[n].Err.Shortened(valueBytesMax)
	}
}

// shortenJournal returns the state of a run with short values. The state may be nil.
func shortenJournal(s *msg.Snapshot) *msg.Snapshot {
	if s == nil || s.Fields == nil || !exceeds(s.Fields, msg.JournalField, wholeBytesMax) {
		return s
	}
	journal := make(msg.Journal, 0, s.Fields.Len(msg.JournalField))
	s.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		journal = append(journal, shortenEntry(item))
		return true
	})
	short := *s
	short.Fields = journal
	return &short
}

func shortenEntry(stored []byte) []byte {
	var entry msg.Entry
	if len(stored) <= valueBytesMax || entry.DecodeShared(stored) != nil { // its reader reports the error
		return stored
	}
	shortenDeliveries(entry.Deliveries)
	for n := range entry.Steps {
		s := &entry.Steps[n]
		s.Output = shorten(s.Output, valueBytesMax)
		s.Err = s.Err.Shortened(valueBytesMax)
	}
	return msg.AppendEntry(nil, &entry)
}

// exceeds reports whether a map or list has more than bytesMax.
func exceeds(fields msg.Fields, name string, bytesMax int) bool {
	count := func(bytes int) bool {
		bytesMax -= bytes
		return bytesMax >= 0
	}
	if fields.IsList(name) {
		fields.Items(name, func(_ int, item []byte) bool { return count(len(item)) })
	} else {
		fields.Entries(name, func(key string, value []byte) bool { return count(len(key) + len(value)) })
	}
	return bytesMax < 0
}

// shortenState returns the state of an entity with the beginning of each large map or list.
func shortenState(s *msg.Snapshot) *msg.Snapshot {
	short := *s
	short.Root = shorten(s.Root, wholeBytesMax)
	if s.Fields != nil {
		short.Fields = shortFields{s.Fields}
	}
	return &short
}

// shortFields has the first entries of each large map or list, and then one that counts the others.
type shortFields struct{ msg.Fields }

// Entries implements msg.Fields.
func (f shortFields) Entries(name string, yield func(string, []byte) bool) {
	if !exceeds(f.Fields, name, wholeBytesMax) {
		f.Fields.Entries(name, yield)
		return
	}
	n := 0
	f.Fields.Entries(name, func(key string, value []byte) bool {
		n++
		if n > entriesShown {
			yield("…", f.rest(name))
			return false
		}
		return yield(key, shorten(msg.Payload{Body: value}, valueBytesMax).Body)
	})
}

// Items implements msg.Fields.
func (f shortFields) Items(name string, yield func(int, []byte) bool) {
	if !exceeds(f.Fields, name, wholeBytesMax) {
		f.Fields.Items(name, yield)
		return
	}
	n := 0
	f.Fields.Items(name, func(index int, item []byte) bool {
		n++
		if n > entriesShown {
			yield(index, f.rest(name))
			return false
		}
		return yield(index, shorten(msg.Payload{Body: item}, valueBytesMax).Body)
	})
}

func (f shortFields) rest(name string) []byte {
	return fmt.Appendf(nil, `%s%d"`, omission, f.Len(name)-entriesShown)
}

// omission begins the entry that counts the omitted ones. It is random, so that no stored value is taken for it.
var omission = `"omitted-` + rand.Text() + " "

// Omitted returns the number of entries for which an entry in a brief reply of this process stands, or 0 for a real one.
func Omitted(entry []byte) int {
	digits, ok := bytes.CutPrefix(entry, []byte(omission))
	if !ok {
		return 0
	}
	count, _ := strconv.Atoi(strings.TrimSuffix(string(digits), `"`)) // rest has written it
	return count
}

// HasOmission reports whether a value in a brief reply of this process lacks entries.
func HasOmission(value []byte) bool { return bytes.Contains(value, []byte(omission)) }
