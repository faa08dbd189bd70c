package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
)

var till = msg.Ref{Kind: "till", Key: "front"}

// changeLog is an encrypted log with one record in each frame.
type changeLog struct {
	*Revisions
	t         *testing.T
	committer *partition.Committer
	index     msg.Index
}

func newChangeLog(t *testing.T) *changeLog {
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 1}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	epoch, last, err := h.Log().Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return &changeLog{Revisions: NewRevisions(h.Log(), keyring.Random()), t: t, committer: partition.NewCommitter(epoch, last, 1<<20)}
}

func (l *changeLog) append(keys *keyring.Ring, target msg.Ref, c msg.Change) {
	l.index++
	record := msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordStep, Index: l.index, Instance: target, Changes: []msg.Change{c}})
	l.committer.Want(l.committer.Append(0, keys.EncryptRecord(nil, 0, uint64(l.index), 0, record)), 1)
	frame := l.committer.Next(0).Frame
	if err := l.log.Append(frame); err != nil {
		l.t.Fatal(err)
	}
	l.committer.Written(0, 0, frame.Hash())
}

func (l *changeLog) set(root string) {
	l.append(l.keys, till, msg.Change{Kind: msg.ChangeRoot, Value: []byte(root)})
}

// patch replaces the first byte of the root of the last record.
func (l *changeLog) patch(first string) {
	l.append(l.keys, till, msg.Change{Kind: msg.ChangePatch, Base: l.index, Remove: 1, Value: []byte(first)})
}

func (l *changeLog) want(want string) {
	l.t.Helper()
	list, err := l.Of(l.t.Context(), 0, till)
	var got []string
	for _, r := range list {
		got = append(got, fmt.Sprintf("%d:%s>%s%s", r.Version, r.Before.Body, r.After.Body, map[bool]string{true: "partial"}[r.Partial]))
	}
	if err != nil || strings.Join(got, " ") != want {
		l.t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestRevisionsComeFromAnEncryptedLog(t *testing.T) {
	l := newChangeLog(t)
	l.append(l.keys, till, msg.Change{Kind: msg.ChangeAppend, Field: msg.JournalField, Value: []byte("of an initialiser")})
	l.set("ax")
	l.patch("b")
	l.want("3:ax>bx 2:>ax")
	l.append(l.keys, msg.Ref{Kind: "desk", Key: till.Key}, msg.Change{Kind: msg.ChangeRoot, Value: []byte("other")})
	l.append(l.keys, till, msg.Change{Kind: msg.ChangeDelete})
	l.want("5:bx> 3:ax>bx 2:>ax")
}

func TestRevisionsHaveNoGapWhereTheLogIsTrimmedOrUnreadable(t *testing.T) {
	l := newChangeLog(t)
	l.set("ax")
	l.want("1:>ax")
	l.patch("b")
	l.patch("c")
	l.set("dx")
	if err := l.log.Trim(3); err != nil {
		t.Fatal(err)
	}
	l.want("4:>dx 3:>partial")
	l.append(keyring.Random(), till, msg.Change{Kind: msg.ChangeRoot, Value: []byte("ex")})
	l.set("fx")
	l.want("6:>fx")
}

func TestRevisionsOfALongLogTakeSeveralCalls(t *testing.T) {
	l := newChangeLog(t)
	l.readMax = 1
	l.set("a")
	l.set("b")
	l.want("")
	l.want("2:a>b 1:>a")
}

func TestRevisionsKeepTheTrailsOfTheLastEntities(t *testing.T) {
	l := newChangeLog(t)
	for n := range 2 * trailsMax {
		if _, err := l.Of(t.Context(), 0, msg.Ref{Kind: "till", Key: fmt.Sprint(n)}); err != nil || len(l.trails) != min(n+1, trailsMax) {
			t.Fatalf("after %d entities: got %d trails, %v", n+1, len(l.trails), err)
		}
	}
}

// The key of the entity repeats its kind, so the compressed record does not have it as a text.
func TestRevisionsComeFromCompressedRecords(t *testing.T) {
	l := newChangeLog(t)
	target := msg.Ref{Kind: "till-at-the-front", Key: "till-at-the-front-2"}
	root := strings.Repeat("x", 2000)
	record := msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordStep, Index: 1, Instance: target, Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: []byte(root)}}})
	stored, ok := compressed.Compress(nil, record)
	if !ok || strings.Contains(string(stored), target.Key) {
		t.Fatalf("got %q (%v), want a compressed record without the key", stored, ok)
	}
	l.committer.Want(l.committer.Append(0, stored), 1)
	if err := l.log.Append(l.committer.Next(0).Frame); err != nil {
		t.Fatal(err)
	}
	if list, err := NewRevisions(l.log, nil).Of(t.Context(), 0, target); err != nil || len(list) != 1 || string(list[0].After.Body) != root {
		t.Errorf("got %d revisions and %v, want one with the root", len(list), err)
	}
}
