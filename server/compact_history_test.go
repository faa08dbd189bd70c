//go:build integration

package server

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// Goal: backups, verification and erasure reach the finished runs in files of values (docs/design/ended-runs.md#blob-files). Method: random
// documents as results, and a search of all bytes.

var (
	filing    = holdfast.NewWorkflow[string, string]("filing")
	stampFile = holdfast.NewActivity[string, string]("stamp")
)

func startFiling(t *testing.T, dir string) *runningServer {
	app := holdfast.NewApp("filing",
		filing.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return stampFile.Call(ctx, text) }),
		stampFile.Handle(func(_ context.Context, text string) (string, error) { return text + "!", nil }))
	return startServer(t, Config{App: app, DataDir: dir, Partitions: 2, MemoryBytesMax: MemoryOff}).waitReady()
}

// fileDocuments adds some finished runs of 5 KB.
func (r *runningServer) fileDocuments(documents map[string]string) {
	for range 8 {
		var text strings.Builder
		for range 200 {
			text.WriteString(rand.Text())
		}
		id := strconv.Itoa(len(documents))
		documents[id] = text.String()
		if _, err := filing.Call(r.Client().With(r.t.Context()), id, documents[id]); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *runningServer) wantDocuments(documents map[string]string) {
	r.t.Helper()
	for id, text := range documents {
		if got, err := filing.Result(r.Client().With(r.t.Context()), id); got != text+"!" {
			r.t.Errorf("run %s: got %.30q and %v, want %.30q", id, got, err, text)
		}
		r.says("GET", "/v1/workflows/filing/"+id+"/steps", "", 200, `"stamp"`)
	}
}

func TestLargeFinishedRunsPassThroughBackupVerificationAndErasure(t *testing.T) {
	r := newSinkRig(t) // for its backups
	original, restored := t.TempDir(), t.TempDir()
	documents := map[string]string{}
	for range 2 { // each shutdown writes a file of values
		s := startFiling(t, original)
		s.fileDocuments(documents)
		s.mustEnd()
	}
	r.runningServer = startFiling(t, original)
	archive := r.backUp(false)
	r.mustEnd()
	_, err := backup.List(t.Context(), backup.Location{Name: archive}, new(backup.Verification))
	r.must(err)
	r.restore(archive, restored)
	_, err = embedded.Verify(restored)
	r.must(err)

	s := startFiling(t, restored)
	s.wantDocuments(documents)
	if got, want := s.stores.stats().ValueBytes, int64(len(documents)*len(documents["0"])); got < want {
		t.Fatalf("got %d bytes in files of values, want at least %d", got, want)
	}
	erased := documents["3"]
	search := func() (places []string) {
		for at := 100; at < 4000; at += 1000 { // compression or the end of a slice may cut one part
			places = append(places, placesWith(t, erased[at:at+20], nil, Config{DataDir: restored})...)
		}
		return places
	}
	if places := search(); !slices.ContainsFunc(places, func(place string) bool { return strings.Contains(place, "rows-") }) {
		t.Fatalf("the document is in %q, want a state file", places)
	}
	r.must(filing.Erase(s.Client().With(t.Context()), "3"))
	delete(documents, "3")
	s.compactAll("")
	if places := search(); len(places) > 0 {
		t.Errorf("the erased document is still in %q", places)
	}
	s.mustEnd()
	_, err = embedded.Verify(restored)
	r.must(err)

	s = startFiling(t, restored)
	s.wantDocuments(documents)
	if _, err := filing.Result(s.Client().With(t.Context()), "3"); !errors.Is(err, holdfast.ErrErased) {
		t.Errorf("the erased run: got %v, want ErrErased", err)
	}
	s.mustEnd()
}
