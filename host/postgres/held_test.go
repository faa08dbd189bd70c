//go:build integration

package postgres

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The database has the present token, as a base backup has while its original is down.
func TestHeldDatabaseLeavesTheBucketAloneUntilItIsActivated(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	file := r.replace(w, r.replace(w, host.File{}))
	r.collect(w, 0)
	r.wantObjects(2)

	w.run(t, `INSERT INTO program VALUES ('`+noteHeld+`', '', -1)`)
	w.cluster.notes.Store(&notes{held: true}) // no beat runs
	r.collect(w, 2*keep)
	r.replace(w, file)
	r.wantObjects(2)
	if f := w.cluster.Files(); f.State != answer.FilesForeign || f.Problem != errHeld.Error() {
		t.Errorf("got %+v, want a foreign database, with the advice to activate it", f)
	}
	if err := w.cluster.ClaimFiles(t.Context()); !errors.Is(err, errHeld) {
		t.Errorf("got %v from a claim, want %v", err, errHeld)
	}

	must(t, w.cluster.Activate(t.Context()))
	must(t, w.cluster.ClaimFiles(t.Context()))
	r.collect(w, 2*keep)
	if f := w.cluster.Files(); f.State != answer.FilesActive {
		t.Errorf("got %+v after the activation, want an active bucket", f)
	}
}
