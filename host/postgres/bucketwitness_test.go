//go:build integration

package postgres

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a node is cut off exactly while it cannot read an object that another one can.
// Method: that of bucketfaults_test.go. The tests pass the reports between the nodes.

var errAccessDenied = errors.New("AccessDenied")

// denyObjects fails each read but those of the claim and the probes.
func (r memoryRig) denyObjects() {
	r.memory.SetFault(func(_ context.Context, verb, name string) error {
		if verb == "read" && !strings.HasSuffix(name, "-claim") && !strings.HasSuffix(name, "-probe") {
			return errAccessDenied
		}
		return nil
	})
}

// consult lets one node check the objects that another cannot read, and report back.
func (r memoryRig) consult(asking, witness *writer) {
	r.Helper()
	f := asking.cluster.Files()
	witness.cluster.SuspectObjects(append(f.LostObjects, f.UnreadableObjects...))
	must(r, witness.cluster.bucket.recheck(r.Context()))
	asking.cluster.NoteReadable(witness.cluster.Files().ReadableObjects)
}

func (r memoryRig) wantCutOff(w *writer, cutOff bool, state string) {
	r.Helper()
	must(r, errors.Join(w.cluster.bucket.recheck(r.Context()), w.cluster.bucket.look(r.Context())))
	if f := w.cluster.Files(); f.CutOff != cutOff || f.State != state {
		r.Fatalf("got %+v, want the state %s and cut off: %v", f, state, cutOff)
	}
}

func TestNodeIsCutOffWhileOnlyOthersCanReadAnObject(t *testing.T) {
	r, log := newMemoryRig(t), new(livetest.Buffer)
	witness := r.node(r.url)
	file := r.replace(witness, host.File{})
	w := r.node(r.url, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	r.denyObjects()
	if err := w.read(file); err == nil {
		t.Fatal("a denied read has succeeded")
	}
	r.wantCutOff(w, false, answer.FilesActive)
	r.memory.SetFault(nil)
	r.consult(w, witness)
	r.denyObjects()
	r.wantCutOff(w, true, answer.FilesUnreachable)
	r.wantLost(w, 0, 0)
	if f := w.cluster.Files(); len(f.UnreadableObjects) != 1 || !strings.Contains(f.Problem, "AccessDenied") || strings.Contains(log.String(), "has lost") {
		t.Errorf("got %+v and the log %s, want the answer of the bucket, and no loss", f, log)
	}

	r.memory.SetFault(nil)
	owner := r.node(r.url)
	r.replace(owner, file)
	r.collect(owner, 0)
	r.denyObjects()
	for range 2 { // the object was dropped, and another one takes its place
		r.wantCutOff(w, true, answer.FilesUnreachable)
	}
	r.memory.SetFault(nil)
	r.wantCutOff(w, false, answer.FilesActive)
	r.wantLost(w, 0, 0)
}

func TestObjectThatNoNodeCanReadCutsNoneOff(t *testing.T) {
	r := newMemoryRig(t)
	first := r.node(r.url)
	file := r.replace(first, host.File{})
	witness, w := r.node(r.url), r.node(r.url)
	r.denyObjects()
	if err := w.read(file); err == nil {
		t.Fatal("a denied read has succeeded")
	}
	r.wantCutOff(w, false, answer.FilesActive)
	r.consult(w, witness)
	r.wantCutOff(w, false, answer.FilesActive)
	r.wantLost(w, 1, 0)
}

func TestCheckFromBeforeARepairCutsNoNodeOff(t *testing.T) {
	r := newMemoryRig(t)
	file := r.replace(r.node(r.url), host.File{})
	w := r.node(r.url)
	name, _ := r.lose(w, file)
	must(t, w.cluster.bucket.audit(t.Context()))
	r.memory.SetFault(func(_ context.Context, _, asked string) error {
		if asked == name {
			w.cluster.NoteReadable([]string{name})
		}
		return nil
	})
	r.wantCutOff(w, false, answer.FilesActive)
}

func TestNodeThatAloneCannotReadManyObjectsReportsNoneAsLost(t *testing.T) {
	r := newMemoryRig(t)
	witness := r.node(r.url)
	var list []host.File
	for n := range namedMax + 20 {
		file := host.File{ID: host.FileID{Epoch: 1, Random: [16]byte{1, byte(n)}}, Slices: 1}
		writing, err := witness.files().Create(file.ID)
		must(t, err)
		must(t, errors.Join(writing.Write(sliceOf(file.ID, 0, 0)), writing.Sync()))
		list = append(list, file)
	}
	must(t, witness.publish(list...))
	w := r.node(r.url)
	r.denyObjects()
	must(t, w.cluster.bucket.audit(t.Context()))
	if f := w.cluster.Files(); f.Lost != len(list) {
		t.Fatalf("got %d lost objects before a report, want %d", f.Lost, len(list))
	}
	r.memory.SetFault(nil)
	r.consult(w, witness)
	r.denyObjects()
	r.wantCutOff(w, true, answer.FilesUnreachable)
	if f := w.cluster.Files(); f.Lost != 0 || len(f.LostObjects) != 0 || len(f.UnreadableObjects) != 10 {
		t.Errorf("got %d lost objects, %d named as lost and %d as unreadable, want 0, 0 and 10", f.Lost, len(f.LostObjects), len(f.UnreadableObjects))
	}

	r.memory.SetFault(nil)
	r.lose(w, list[0])
	must(t, w.cluster.bucket.recheck(t.Context()))
	clear(w.cluster.bucket.witnesses.heard) // the reports expire
	r.wantCutOff(w, false, answer.FilesActive)
	r.wantLost(w, 1, 0)
}

func TestNodeThatALateReportHasCutOffChecksAgain(t *testing.T) {
	r := newMemoryRig(t)
	r.replace(r.node(r.url), host.File{})
	w := r.node(r.url)
	b := w.cluster.bucket
	list, err := b.listObjects(t.Context(), `SELECT `+objectColumns+` WHERE named`)
	must(t, err)
	b.witnesses.hear(list[0].key) // NoteReadable has seen a doubt that has ended since
	r.denyObjects()
	must(t, b.audit(t.Context()))
	r.wantCutOff(w, true, answer.FilesUnreachable)
	r.memory.SetFault(nil)
	r.wantCutOff(w, false, answer.FilesActive)
	r.wantLost(w, 0, 0)
}
