package engine

import (
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: work on a large run makes no copies of its journal. Method: count bytes, for a run with large requests
// that it never receives.

const (
	floodRequests     = 32
	floodRequestBytes = 256 << 10
	floodBytes        = floodRequests * floodRequestBytes
)

// newFloodedRig adds the large requests to newAskedRig, and then a small one. Only the store has the run.
func newFloodedRig(t *testing.T) *rig {
	r := newAskedRig(t).withRoom()
	for n := range floodRequests + 1 {
		ask := quote(msg.OperationAsk, 100+n)
		ask.Payload = body("small")
		if n < floodRequests {
			ask.Payload = body(strings.Repeat("x", floodRequestBytes) + "needle")
		}
		want(t, r.call(ask), "")
	}
	r.saveAll()
	r.restart(nil)
	wantText(t, "runs in memory", "0", r.stats().Cached)
	return r
}

func TestErrorOfAnActivityIsFoundInAnyPiece(t *testing.T) {
	healthy := msg.AppendTaskField(nil, sliceTask, &msg.Task{Activity: "pay"})
	failing := msg.AppendTaskField(nil, sliceTask, &msg.Task{Activity: "pay", Err: msg.Errorf(msg.CodeFailed, "declined")})
	want(t, msg.Reply{Err: troubleOf([][]byte{healthy, failing, healthy})}, msg.CodeFailed)
}

func wantAllocatedBelow(t *testing.T, bytes uint64, do func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got >= bytes {
		t.Errorf("got %d bytes allocated for a journal of %d, want fewer than %d", got, floodBytes, bytes)
	}
}

func TestLargeRunIsLoadedOnceAndInPieces(t *testing.T) {
	r := newFloodedRig(t)
	wantAllocatedBelow(t, floodBytes*5/4, func() {
		value, _, err := rows.ReadInstance(r.disks[0], rows.Keys(0).Of(rows.TableInstance, flowRef("w")))
		if got := r.partitions[0].cache.decodeRow(value).bytes(); err != nil || got < floodBytes || len(value.More) < floodRequests {
			t.Errorf("got %d bytes in %d pieces, and %v, want all requests, each in its own", got, len(value.More), err)
		}
	})
	r.sameAsLog()
}

func TestListOfWaitingWorkCopiesNoLargeInput(t *testing.T) {
	r := newFloodedRig(t)
	search := msg.Survey{Subject: msg.SubjectWaiting, Find: "needle", Limit: 1}
	if got := r.call(*search.Request()).Findings.Total; got != floodRequests {
		t.Errorf("got %d inputs with the text, want %d", got, floodRequests)
	}
	var stored, cached []msg.Row
	wantAllocatedBelow(t, floodBytes/8, func() { stored = r.waiting() })
	r.describe("w")
	wantText(t, "runs in memory", "1", r.stats().Cached)
	wantAllocatedBelow(t, floodBytes/8, func() { cached = r.waiting() })
	if len(stored) != floodRequests+4 || !reflect.DeepEqual(stored, cached) {
		t.Errorf("got %+v from the store and %+v from memory, want the same %d items", stored, cached, floodRequests+4)
	}
}

func TestSurveyOfOneKindReadsNoOther(t *testing.T) {
	r := newFloodedRig(t)
	wantAllocatedBelow(t, floodBytes/8, func() { want(t, r.survey(msg.Survey{Subject: msg.SubjectEntities, Kind: "a"}), "") })
}

func TestEndOfARequestWritesOnlyItsEntry(t *testing.T) {
	r := newFloodedRig(t)
	d, items := r.disks[0], r.waiting()
	for n, item := range items {
		d.written = 0
		want(t, r.endItem(item), "")
		r.saveAll()
		if d.written >= floodRequests/2 {
			t.Fatalf("got %d changes, want far fewer than the %d large entries", d.written, floodRequests)
		}
		r.restart(nil)
		if got, left := len(r.waiting()), len(items)-n-1; got != left {
			t.Fatalf("got %d items, want %d", got, left)
		}
	}
	if got := r.partitions[0].cache.peekRow(flowRef("w")).bytes(); got >= floodRequestBytes {
		t.Errorf("got a stored run of %d bytes, want one without the requests", got)
	}
	r.sameAsLog()
}

func TestPagesDoNotReadTheOldRowsOfARunThatHasShrunk(t *testing.T) {
	r := newFloodedRig(t)
	r.config.Rows.RowBytes = 0 // the default, for which the rest of the run is small
	r.restart(nil)
	for _, item := range r.waiting() {
		want(t, r.endItem(item), "")
	}
	wantAllocatedBelow(t, floodBytes/8, func() { wantText(t, "keys", "[w]", r.listAll(0, flow.Name, 10, func() {})) })
	wantText(t, "large instances before the batch", "1", len(r.partitions[0].cache.large))
	r.saveAll()
	wantText(t, "large instances after it", "0", len(r.partitions[0].cache.large))
}
